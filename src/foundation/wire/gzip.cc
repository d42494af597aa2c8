#include "foundation/wire/gzip.h"

#include <array>

#define ZLIB_CONST
#include <zlib.h>

#include "foundation/base/check.h"

namespace witan::wire {

constexpr int kWindowWithGzipHeader = 15 + 16;

Gzip::Gzip() : stream_(std::make_unique<z_stream>()) {
  const int status = deflateInit2(stream_.get(), 4, Z_DEFLATED, kWindowWithGzipHeader, 8, Z_DEFAULT_STRATEGY);
  CHECK(status == Z_OK, "zlib cannot start a stream: {}", status);
}

Gzip::~Gzip() { deflateEnd(stream_.get()); }

std::string Gzip::compress(std::string_view bytes, bool last) {
  stream_->next_in = reinterpret_cast<const Bytef*>(bytes.data());
  stream_->avail_in = static_cast<uInt>(bytes.size());
  std::string out;
  std::array<char, 16 << 10> buffer;
  do {
    stream_->next_out = reinterpret_cast<Bytef*>(buffer.data());
    stream_->avail_out = buffer.size();
    deflate(stream_.get(), last ? Z_FINISH : Z_NO_FLUSH);
    out.append(buffer.data(), buffer.size() - stream_->avail_out);
  } while (stream_->avail_out == 0);
  return out;
}

Gunzip::Gunzip(std::string_view input) : rest_(input), stream_(std::make_unique<z_stream>()) {
  const int status = inflateInit2(stream_.get(), kWindowWithGzipHeader);
  CHECK(status == Z_OK, "zlib cannot start a stream: {}", status);
}

Gunzip::~Gunzip() { inflateEnd(stream_.get()); }

Result<bool> Gunzip::expand(std::string& out, uint32_t max_bytes) {
  const std::string_view input = rest_.substr(0, max_bytes);
  out.resize(out.size() + max_bytes);
  stream_->next_in = reinterpret_cast<const Bytef*>(input.data());
  stream_->avail_in = static_cast<uInt>(input.size());
  stream_->next_out = reinterpret_cast<Bytef*>(out.data() + out.size() - max_bytes);
  stream_->avail_out = max_bytes;
  const int status = inflate(stream_.get(), Z_NO_FLUSH);
  out.resize(out.size() - stream_->avail_out);
  rest_.remove_prefix(input.size() - stream_->avail_in);
  if (status == Z_OK || (status == Z_STREAM_END && rest_.empty())) return status == Z_STREAM_END;
  if (status == Z_STREAM_END) return fail(Code::Invalid, "gzip: other bytes follow the end");
  return fail(Code::Invalid, std::string("gzip: ") + (stream_->msg != nullptr ? stream_->msg : "unexpected end"));
}

bool accepts_gzip(std::string_view header) {
  const size_t start = header.find("gzip");
  if (start == std::string_view::npos) return false;
  const std::string_view item = header.substr(start, header.find(',', start) - start);
  return !item.contains("q=") || item.find_first_of("123456789") != std::string_view::npos;  // q=0 forbids
}

}  // namespace witan::wire
