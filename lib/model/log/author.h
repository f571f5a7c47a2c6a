#pragma once

/// \file
/// The author of a log entry that changes keys. It is the first member of the entry's map, which Consul and
/// earlier releases skip. Pure.

#include <string>
#include <string_view>

namespace discovery::model {

/// Names `author` in the entry of a KvOperation or a TxnCommand. An empty author changes nothing.
void add_author(std::string& entry, std::string_view author);

/// The author that add_author() has named, borrowed from `entry`; empty if there is none.
std::string_view author_of(std::string_view entry);

}  // namespace discovery::model
