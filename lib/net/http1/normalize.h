#pragma once

/// \file
/// Rewrites irregular message heads that Go's net/http accepts into a form that the strict parser accepts.
/// The input is a whole head, as HeadScanner finds it. Pure, and linear in its size.

#include <string>
#include <string_view>

namespace discovery::http1 {

/// Replaces each bare LF by CRLF.
std::string normalize_line_ends(std::string_view head);

/// Repairs line ends, a missing reason phrase, folded fields, spaces in field names, a repeated
/// Content-Length, and one beside chunked encoding. The connection must not be reused afterwards. A head that
/// is beyond repair yields text that the parser refuses.
std::string normalize_response_head(std::string_view head);

}  // namespace discovery::http1
