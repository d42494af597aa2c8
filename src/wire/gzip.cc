#include "wire/gzip.h"

#include <array>

#define ZLIB_CONST
#include <zlib.h>

#include "base/check.h"

namespace witan::wire {

Gzip::Gzip() : stream_(std::make_unique<z_stream>()) {
  constexpr int kWindowWithGzipHeader = 15 + 16;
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

bool accepts_gzip(std::string_view header) {
  const size_t start = header.find("gzip");
  if (start == std::string_view::npos) return false;
  const std::string_view item = header.substr(start, header.find(',', start) - start);
  return !item.contains("q=") || item.find_first_of("123456789") != std::string_view::npos;  // q=0 forbids
}

}  // namespace witan::wire
