#include "foundation/os/files/replace_file.h"

#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/os/input_file.h"

namespace witan::os::replace_file_test {

namespace fs = std::filesystem;
using namespace std::string_literals;
using ::testing::HasSubstr;
using Names = std::set<std::string>;

// user::rw- user:1234:r-- group::--- mask::r-- other::---
const std::string kAcl =
    "\2\0\0\0"
    "\1\0\6\0\xff\xff\xff\xff"
    "\2\0\4\0\xd2\4\0\0"
    "\4\0\0\0\xff\xff\xff\xff"
    "\x10\0\4\0\xff\xff\xff\xff"
    "\x20\0\0\0\xff\xff\xff\xff"s;

class ReplacedFileTest : public ::testing::Test {
 protected:
  ReplacedFileTest() { fs::create_directory(directory); }
  void TearDown() override { fs::remove_all(directory); }

  Names names() const {
    Names found;
    for (const auto& entry : fs::directory_iterator(directory)) found.insert(entry.path().filename());
    return found;
  }
  static void expect_rights(const std::string& of, const FileRights& expected) {
    const FileRights rights = read_rights(of).value();
    EXPECT_EQ(rights.owner, expected.owner);
    EXPECT_EQ(rights.group, expected.group);
    EXPECT_EQ(rights.mode, expected.mode);
    EXPECT_EQ(rights.attributes, expected.attributes);
  }

  const std::string directory = ::testing::TempDir() + "witan-replace-test-" + std::to_string(::getpid()) + "/";
  const std::string path = directory + "a.json";
  ReplacedFile file{path, 0600};
};

// The file gets those properties that the file system and the user of the test allow.
TEST_F(ReplacedFileTest, RightsOutlastAReplacementAndADeletion) {
  ASSERT_TRUE(file.replace("one"));
  const bool labelled = ::setxattr(path.c_str(), "user.label", "x\0y", 3, 0) == 0;
  const bool has_acl = ::setxattr(path.c_str(), "system.posix_acl_access", kAcl.data(), kAcl.size(), 0) == 0;
  const bool given_away = ::chown(path.c_str(), 1234, 4321) == 0;
  ASSERT_EQ(::chmod(path.c_str(), 02440), 0);
  const FileRights before = read_rights(path).value();
  EXPECT_EQ(before.attributes.contains("user.label"), labelled);
  EXPECT_EQ(before.attributes.contains("system.posix_acl_access"), has_acl);
  EXPECT_EQ(before.group == 4321, given_away);

  expect_rights(file.draft("draft")->path(), before);
  EXPECT_TRUE(file.replace("two").value().empty());
  expect_rights(path, before);
  fs::remove(path);
  ASSERT_TRUE(file.replace("three"));
  expect_rights(path, before);
  EXPECT_EQ(names(), Names{"a.json"});
}

TEST_F(ReplacedFileTest, FileDoesNotGainTheDefaultAclOfItsDirectory) {
  ASSERT_TRUE(file.replace("one"));
  const FileRights before = read_rights(path).value();
  ::setxattr(directory.c_str(), "system.posix_acl_default", kAcl.data(), kAcl.size(), 0);
  ASSERT_TRUE(file.replace("two"));
  expect_rights(path, before);
}

TEST_F(ReplacedFileTest, ChainOfLinksStaysWithoutATargetAndReturnsAfterADeletion) {
  fs::create_directory(directory + "sub");
  fs::create_symlink("sub/middle", path);
  fs::create_symlink("../target", directory + "sub/middle");
  for (const std::string deleted : {"target", "sub/middle", "a.json"}) {
    fs::remove(directory + deleted);
    EXPECT_EQ(file.read(1).error().code, Code::NotFound);
    ASSERT_TRUE(file.replace(deleted));
    EXPECT_EQ(*read_whole_file(directory + "target"), deleted);
    EXPECT_EQ(fs::read_symlink(path), "sub/middle");
    EXPECT_EQ(fs::read_symlink(directory + "sub/middle"), "../target");
  }
  fs::remove(path);
  fs::create_symlink(directory + "other", path);
  ASSERT_TRUE(file.replace("moved"));
  EXPECT_EQ(*read_whole_file(directory + "other"), "moved");
}

TEST_F(ReplacedFileTest, LinkThatLeadsToNoFileIsAnErrorAndStays) {
  ASSERT_EQ(::mkfifo((directory + "pipe").c_str(), 0600), 0);
  for (const char* text : {"a.json", "no/directory", "pipe", "."}) {
    fs::create_symlink(text, path);
    EXPECT_THAT(file.check().error().message, HasSubstr("cannot write " + path));
    EXPECT_FALSE(file.read(1));
    EXPECT_FALSE(file.replace("bytes"));
    EXPECT_EQ(fs::read_symlink(path), text);
    fs::remove(path);
  }
}

TEST_F(ReplacedFileTest, PartialWriteLeavesTheOldContentAndNoDraft) {
  ASSERT_TRUE(file.replace("old"));
  rlimit former{};
  ::getrlimit(RLIMIT_FSIZE, &former);
  const rlimit small{.rlim_cur = 5, .rlim_max = former.rlim_max};
  const auto handler = ::signal(SIGXFSZ, SIG_IGN);
  ::setrlimit(RLIMIT_FSIZE, &small);
  const auto replaced = file.replace("more than five bytes");
  ::setrlimit(RLIMIT_FSIZE, &former);
  ::signal(SIGXFSZ, handler);
  EXPECT_EQ(replaced.error().message, "cannot write " + path + ": File too large");
  EXPECT_EQ(*file.read(1), "old");
  EXPECT_EQ(names(), Names{"a.json"});
}

TEST_F(ReplacedFileTest, OnlyAbandonedDraftsOfThisFileAreRemoved) {
  const DraftFile used = file.draft("bytes").value();
  ASSERT_TRUE(replace_file(directory + ".witan-0123456789abcdef.a.json", "", 0600));
  ASSERT_TRUE(replace_file(directory + ".witan-0123456789abcdef.b.json", "", 0600));
  ReplacedFile(path, 0600).remove_abandoned_drafts();
  EXPECT_EQ(names(), (Names{fs::path(used.path()).filename(), ".witan-0123456789abcdef.b.json"}));
}

}  // namespace witan::os::replace_file_test
