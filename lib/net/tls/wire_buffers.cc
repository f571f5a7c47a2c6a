#include "lib/net/tls/wire_buffers.h"

#include <cstddef>

namespace discovery::tls {
namespace {

/// For callbacks from OpenSSL, which is therefore loaded.
const OpenSsl& calling_api() {
  static const OpenSsl& api = **load_openssl();
  return api;
}

int read_wire(BIO* bio, char* to, std::size_t size, std::size_t* read) {
  std::string_view& input = static_cast<WireBuffers*>(calling_api().BIO_get_data(bio))->input;
  *read = input.copy(to, size);
  input.remove_prefix(*read);
  return *read > 0 ? 1 : 0;
}

int write_wire(BIO* bio, const char* from, std::size_t size, std::size_t* written) {
  static_cast<WireBuffers*>(calling_api().BIO_get_data(bio))->output.append(from, size);
  *written = size;
  return 1;
}

long control_wire(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

}  // namespace

void attach_buffers(const OpenSsl& api, SSL& ssl, WireBuffers& buffers) {
  static const BIO_METHOD* const method = [&api] {
    BIO_METHOD* const made = api.BIO_meth_new(BIO_TYPE_SOURCE_SINK, "discovery");
    api.BIO_meth_set_read_ex(made, read_wire);
    api.BIO_meth_set_write_ex(made, write_wire);
    api.BIO_meth_set_ctrl(made, control_wire);
    return made;
  }();
  BIO* const bio = api.BIO_new(method);
  api.BIO_set_data(bio, &buffers);
  api.BIO_set_init(bio, 1);
  // The only failure is a lack of input. The stream itself reports the end of the connection.
  api.BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY);
  api.SSL_set_bio(&ssl, bio, bio);
}

}  // namespace discovery::tls
