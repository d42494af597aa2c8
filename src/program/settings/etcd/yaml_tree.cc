#include "program/settings/etcd/yaml_tree.h"

#include <fmt/format.h>
#include <yaml.h>
#include <algorithm>
#include <map>
#include <utility>
#include "foundation/base/check.h"

namespace witan::config {

namespace {

constexpr size_t kMaxYamlDepth = 32;
constexpr size_t kMaxYamlNodes = 100'000;
constexpr size_t kMaxYamlAnchors = 100;  // a chain of aliases nests nodes, and their destructors recurse

// Reads events, because libyaml's own tree has no limit of depth.
class YamlParser {
 public:
  YamlParser(std::string_view path, std::string_view text) : path_(path) {
    CHECK(yaml_parser_initialize(&parser_) == 1, "out of memory");
    yaml_parser_set_input_string(&parser_, reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data()),
                                 text.size());
  }
  ~YamlParser() { yaml_parser_delete(&parser_); }
  YamlParser(const YamlParser&) = delete;
  YamlParser& operator=(const YamlParser&) = delete;

  Result<YamlNode> read() {
    while (true) {
      yaml_event_t event;
      const bool is_parsed = yaml_parser_parse(&parser_, &event) == 1;
      line_ = std::max(line_, (is_parsed ? event.start_mark : parser_.problem_mark).line + 1);
      if (!is_parsed) return error(parser_.problem != nullptr ? parser_.problem : "out of memory");
      if (event.type == YAML_STREAM_END_EVENT) return std::move(open_.front().node);
      const Result<> taken = take(event);
      yaml_event_delete(&event);
      if (!taken) return taken.error();
      if (open_.size() > kMaxYamlDepth || nodes_ > kMaxYamlNodes || anchor_count_ > kMaxYamlAnchors) {
        return error("the file has more than 32 levels, 100 anchors or 100,000 values");
      }
    }
  }

 private:
  struct Unfinished {
    YamlNode node;
    std::string anchor;
  };

  static std::string text_of(const yaml_char_t* name) {
    return name == nullptr ? "" : reinterpret_cast<const char*>(name);
  }
  Error error(std::string_view what) const {
    return {Code::Invalid, fmt::format("{}, line {}: {}", path_, line_, what)};
  }

  Result<> take(const yaml_event_t& event) {
    if (event.type == YAML_MAPPING_START_EVENT) open(YamlNode::Kind::Mapping, event.data.mapping_start.anchor);
    if (event.type == YAML_SEQUENCE_START_EVENT) open(YamlNode::Kind::List, event.data.sequence_start.anchor);
    if (event.type == YAML_MAPPING_END_EVENT || event.type == YAML_SEQUENCE_END_EVENT) close();
    if (event.type == YAML_SCALAR_EVENT) {
      const std::string text(reinterpret_cast<const char*>(event.data.scalar.value), event.data.scalar.length);
      const bool spells_null = text == "~" || text == "null" || text == "Null" || text == "NULL";
      open(YamlNode::Kind::Scalar, event.data.scalar.anchor);
      if (!spells_null || event.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) open_.back().node.text = text;
      close();
    }
    if (event.type != YAML_ALIAS_EVENT) return {};
    const auto named = anchors_.find(text_of(event.data.alias.anchor));
    if (named == anchors_.end()) return error("no earlier value has the anchor of this alias");
    ++nodes_;
    open_.back().node.children.push_back(named->second);
    return {};
  }

  void open(YamlNode::Kind kind, const yaml_char_t* anchor) {
    ++nodes_;
    if (anchor != nullptr) ++anchor_count_;
    open_.push_back({{.kind = kind, .line = line_}, text_of(anchor)});
  }

  // An anchor counts only from the end of its node, so that no node contains itself.
  void close() {
    const auto node = std::make_shared<const YamlNode>(std::move(open_.back().node));
    if (!open_.back().anchor.empty()) anchors_[open_.back().anchor] = node;
    open_.pop_back();
    open_.back().node.children.push_back(node);
  }

  const std::string_view path_;
  yaml_parser_t parser_{};
  size_t line_ = 1;
  size_t nodes_ = 0;
  size_t anchor_count_ = 0;
  std::vector<Unfinished> open_ = {{.node = {.kind = YamlNode::Kind::List}}};  // the first has the documents
  std::map<std::string, std::shared_ptr<const YamlNode>> anchors_;
};

}  // namespace

Result<YamlNode> parse_yaml(std::string_view path, std::string_view text) { return YamlParser(path, text).read(); }

}  // namespace witan::config
