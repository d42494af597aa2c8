// OpenSslPointer: owns an object of OpenSSL.
#pragma once

#include <memory>

namespace witan {

template <auto kFree>
struct OpenSslDeleter {
  template <class T>
  void operator()(T* object) const {
    kFree(object);
  }
};

// OpenSslPointer<X509, X509_free>
template <class T, auto kFree>
using OpenSslPointer = std::unique_ptr<T, OpenSslDeleter<kFree>>;

}  // namespace witan
