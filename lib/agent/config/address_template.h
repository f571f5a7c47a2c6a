#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::config {

/// One address of one interface of the machine.
struct InterfaceAddress {
  std::string name{};     ///< of the interface, as in "eth0"
  std::string address{};  ///< without the zone
  int prefix = 0;         ///< length of its network's prefix in bits
  bool up = false, loopback = false, broadcast = false, multicast = false, point_to_point = false;
  bool is_default = false;  ///< the default route leads there
  bool running = false;
};

/// Whether a text holds a template.
bool is_address_template(std::string_view text);

/// Fills in the templates ({{ ... }}) of a text, which choose addresses of the machine as go-sockaddr's do
/// (https://pkg.go.dev/github.com/hashicorp/go-sockaddr/template), in the language of Go's text/template
/// without nested template definitions. Where nothing fits, the result is empty. Work and output are bounded.
/// Pure. Errors: kInvalidArgument, with what cannot be read.
Result<std::string> expand_address_template(std::string_view text,
                                            const std::vector<InterfaceAddress>& machine);

using TemplateFields = std::map<std::string_view, std::string>;

/// The same language, with named strings ({{ .Name }}) instead of the machine's addresses.
Result<std::string> expand_text_template(std::string_view text, const TemplateFields& fields);

}  // namespace discovery::config
