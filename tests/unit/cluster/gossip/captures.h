#pragma once

#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace discovery::gossip {

/// Bytes that real members have sent.
struct Capture {
  std::string name, key, way, bytes;
};

inline std::string from_hex(std::string_view hex) {
  std::string bytes;
  for (std::size_t i = 0; i + 1 < hex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  return bytes;
}

inline std::vector<Capture> captures() {
  std::vector<Capture> all;
  std::ifstream file("tests/unit/cluster/gossip/captures.txt");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    Capture capture;
    std::string hex;
    std::istringstream(line) >> capture.name >> capture.key >> capture.way >> hex;
    capture.key = capture.key == "-" ? "" : from_hex(capture.key);
    capture.bytes = from_hex(hex);
    all.push_back(std::move(capture));
  }
  return all;
}

/// The one with this name.
inline Capture capture(std::string_view name) {
  for (Capture& each : captures())
    if (each.name == name) return std::move(each);
  return {};
}

}  // namespace discovery::gossip
