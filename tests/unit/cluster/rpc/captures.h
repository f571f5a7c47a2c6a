#pragma once

/// \file
/// What Consul's agents and servers have said (captures.txt).

#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

namespace discovery::rpc {

/// By name, then by way: "request", "response" or "frame".
using Captures = std::map<std::string, std::map<std::string, std::string>>;

inline const Captures& captures() {
  static const Captures kAll = [] {
    Captures all;
    std::ifstream file("tests/unit/cluster/rpc/captures.txt");
    for (std::string line; std::getline(file, line);) {
      if (line.starts_with('#')) continue;
      std::string name, way, hex;
      std::istringstream(line) >> name >> way >> hex;
      std::string& bytes = all[name][way];
      for (std::size_t i = 0; i + 1 < hex.size(); i += 2)
        bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    }
    return all;
  }();
  REQUIRE(kAll.size() > 90);
  return kAll;
}

inline const std::string& capture(const std::string& name, const std::string& way) {
  INFO(name << " " << way);
  REQUIRE(captures().contains(name));
  return captures().at(name).at(way);
}

}  // namespace discovery::rpc
