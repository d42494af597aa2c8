#include "python/native/scalars.h"

#include <cmath>
#include "witan/holding.h"
#include "witan/wait.h"

namespace witan::python {

namespace {

nb::object checked(PyObject* result) {
  if (result == nullptr) throw nb::python_error();
  return nb::steal(result);
}

}  // namespace

std::string read_bytes(nb::handle value) {
  const bool is_text = nb::isinstance<nb::str>(value);
  if (!is_text && PyObject_CheckBuffer(value.ptr()) == 0) raise_type_error("str or bytes", value);
  const auto bytes = nb::borrow<nb::bytes>(checked(
      is_text ? PyUnicode_AsEncodedString(value.ptr(), "utf-8", "surrogateescape") : PyBytes_FromObject(value.ptr())));
  return {bytes.c_str(), bytes.size()};
}

int64_t read_integer(nb::handle value, int64_t least, int64_t most) {
  if (PyIndex_Check(value.ptr()) == 0) raise_type_error("int", value);
  int overflow = 0;
  const int64_t number = PyLong_AsLongLongAndOverflow(checked(PyNumber_Index(value.ptr())).ptr(), &overflow);
  if (overflow == 0 && least <= number && number <= most) return number;
  raise_error({Code::Invalid, "expected a number from " + std::to_string(least) + " to " + std::to_string(most)});
}

std::chrono::nanoseconds read_duration(nb::handle value) {
  const bool is_number = nb::isinstance<nb::float_>(value) || nb::isinstance<nb::int_>(value);
  if (!is_number && !nb::hasattr(value, "total_seconds")) raise_type_error("seconds or a timedelta", value);
  const nb::object number = is_number ? nb::borrow(value) : value.attr("total_seconds")();
  const double seconds = PyFloat_AsDouble(checked(PyNumber_Float(number.ptr())).ptr());
  if (std::isnan(seconds) || seconds < 0) raise_error({Code::Invalid, "a duration cannot be negative or NaN"});
  return Wait(std::chrono::duration<double>(seconds)).limit();
}

void raise_type_error(const char* expected, nb::handle value) {
  PyErr_Format(PyExc_TypeError, "expected %s, not %s", expected, nb::inst_name(value).c_str());
  throw nb::python_error();
}

nb::object exception_for(const Error& error) {
  const nb::object errors = nb::module_::import_("witan.errors");
  nb::object kind = errors.attr("BY_CODE")[static_cast<int>(error.code)];
  if (is_lost(error)) kind = errors.attr("LostError");
  nb::object exception =
      kind(checked(PyUnicode_DecodeUTF8(error.message.data(), std::ssize(error.message), "backslashreplace")));
  if (error.kind == Error::Kind::Handler) exception.attr("ran") = true;
  if (error.kind == Error::Kind::Busy) exception.attr("busy") = true;
  return exception;
}

void raise_error(const Error& error) {
  const nb::object exception = exception_for(error);
  PyErr_SetObject(exception.type().ptr(), exception.ptr());
  throw nb::python_error();
}

}  // namespace witan::python
