witan_module(
  NAME foundation/base
  SOURCES lasting_warning.cc runtime_additions.cc
          blob.cc chain.cc check.cc coding.cc crc32c.cc digest.cc json.cc log.cc planted.cc
          printable.cc result.cc rng.cc text_input.cc utf8.cc x509.cc
  HEADERS lasting_warning.h
          blob.h chain.h check.h coding.h crc32c.h credential_uri.h digest.h function.h fuzz_input.h guard.h json.h
          log.h member_id.h
          message_codec.h planted.h printable.h result.h rng.h strong.h time.h utf8.h openssl_pointer.h x509.h text.h
          refusal_log.h shell_word.h text_input.h
  TESTS base_test.cc function_test.cc json_test.cc message_codec_test.cc planted_test.cc result_test.cc utf8_test.cc
  PUBLIC_LIBS fmt::fmt
  LIBS witan::isal witan::utfcpp OpenSSL::Crypto)
