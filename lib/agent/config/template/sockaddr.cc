// Where go-sockaddr's behaviour differs from its documentation, this follows the behaviour: an agent must
// keep its address when it replaces Consul.

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "lib/agent/config/template/functions.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/filter/pattern.h"

namespace discovery::config::tmpl {
namespace {

using Predicate = std::function<bool(const Address&)>;
/// Negative if the first comes first.
using Comparator = std::function<int(const Address&, const Address&)>;

/// The most alternatives in a selector, and keys in a sort.
constexpr std::size_t kMaxTerms = 64;

constexpr std::pair<std::string_view, bool InterfaceAddress::*> kInterfaceFlags[] = {
    {"up", &InterfaceAddress::up},
    {"broadcast", &InterfaceAddress::broadcast},
    {"loopback", &InterfaceAddress::loopback},
    {"pointtopoint", &InterfaceAddress::point_to_point},
    {"multicast", &InterfaceAddress::multicast},
    {"running", &InterfaceAddress::running},
};

Predicate host_in(std::string_view networks) {
  return [set = NetworkSet(networks)](const Address& at) { return set.contains(at.network.host()); };
}

Predicate network_in(const NetworkSet& set) {
  return [set](const Address& at) { return set.contains(at.network); };
}

Predicate is_private() { return network_in(*NetworkSet::of_rfc("6890")); }

/// Null if `flag` is not a class of addresses.
Predicate address_class(std::string_view flag) {
  if (flag == "forwardable") return std::not_fn(network_in(NetworkSet::unforwardable()));
  if (flag == "loopback") return host_in("127.0.0.0/8 ::1");
  if (flag == "multicast") return host_in("224.0.0.0/4 ff00::/8");
  if (flag == "unspecified") return host_in("0.0.0.0 ::");
  if (flag == "link-local unicast") return host_in("169.254.0.0/16 fe80::/10");
  if (flag == "link-local multicast") return host_in("224.0.0.0/24 ff02::/16 ff12::/16 ff32::/16 ff72::/16");
  if (flag == "interface-local multicast") return host_in("ff01::/16 ff11::/16 ff31::/16 ff71::/16");
  if (flag != "global unicast") return nullptr;
  return std::not_fn(
      host_in("0.0.0.0 127.0.0.0/8 169.254.0.0/16 224.0.0.0/4 255.255.255.255 :: ::1 fe80::/10 ff00::/8"));
}

/// Matches if the interface has all of the named interface flags, or the address is in any named class.
Result<Predicate> flags_predicate(const std::string& flags) {
  std::vector<bool InterfaceAddress::*> required;
  std::vector<Predicate> classes;
  bool checks_interface = false;
  for (const std::string_view flag : base::split(flags, '|')) {
    bool of_interface = flag == "down";  // only cancels an earlier "up"
    if (of_interface) std::erase(required, &InterfaceAddress::up);
    for (const auto& [name, member] : kInterfaceFlags) {
      if (name != (flag == "point-to-point" ? "pointtopoint" : flag)) continue;
      required.push_back(member);
      of_interface = true;
    }
    checks_interface = checks_interface || of_interface;
    if (Predicate in_class = address_class(flag)) {
      classes.push_back(std::move(in_class));
    } else if (!of_interface) {
      return invalid_argument("unknown flag: " + base::go_quote(flag));
    }
  }
  return Predicate([=](const Address& at) {
    return (checks_interface &&
            std::all_of(required.begin(), required.end(), [&](auto flag) { return at.interface->*flag; })) ||
           std::any_of(classes.begin(), classes.end(),
                       [&](const Predicate& in_class) { return in_class(at); });
  });
}

Result<Predicate> predicate(const std::string& selector, std::string_view term) {
  if (selector == "flag" || selector == "flags") return flags_predicate(base::to_lower(term));
  if (selector == "name" || selector == "address" || selector == "port") {
    const Result<filter::Pattern> compiled = filter::Pattern::compile(std::string(term));
    if (!compiled.ok()) return compiled.status();
    return Predicate([pattern = *compiled, name = selector == "address" ? "string" : selector](
                         const Address& at) { return pattern.found_in(*at.attribute(name)); });
  }
  if (selector == "rfc" || selector == "rfcs") {
    const Result<NetworkSet> blocks = NetworkSet::of_rfc(term);
    if (!blocks.ok()) return blocks.status();
    return network_in(*blocks);
  }
  if (selector == "network") {
    if (const auto network = Network::parse(term))
      return Predicate([network](const Address& at) { return network->contains(at.network); });
  } else if (selector == "size") {
    if (const auto size = base::parse_go_uint(term); size.ok() && *size <= 128)
      return Predicate(
          [prefix = static_cast<int>(*size)](const Address& at) { return at.network.prefix == prefix; });
  } else if (selector == "type") {
    const std::string type = base::to_lower(term);
    if (type == "ip" || type == "ipv4" || type == "ipv6" || type == "unix")
      return Predicate([type](const Address& at) {
        return type == "ip" || type == (at.network.width == 32 ? "ipv4" : "ipv6");
      });
  } else {
    return invalid_argument("unknown selector: " + base::go_quote(selector));
  }
  return invalid_argument("invalid " + selector + ": " + base::go_quote(term));
}

/// `include` and `exclude`. Each alternative of a network, RFC or type selects on its own, so an address can
/// appear several times.
Result<Value> select_addresses(const Call& call) {
  const std::string selector = base::to_lower(call.text(0));
  std::vector<std::string_view> terms = base::split(call.text(1), '|');
  if (terms.size() > kMaxTerms && selector != "name" && selector != "address")
    return invalid_argument("too many alternatives");
  if (selector != "network" && selector != "type" && !selector.starts_with("rfc")) terms = {call.text(1)};
  std::vector<const Address*> selected;
  for (const std::string_view term : terms) {
    const Result<Predicate> matches = predicate(selector, term);
    if (!matches.ok()) return matches.status();
    for (const Address& at : call.list(2)) {
      if ((*matches)(at) == (call.name == "include")) selected.push_back(&at);
    }
    if (selected.size() > kMaxSize) return invalid_argument("too many addresses");
  }
  if (selector == "type") std::sort(selected.begin(), selected.end());  // back into the list's order
  AddressList result;
  for (const Address* at : selected) result.push_back(*at);
  return Value(std::move(result));
}

/// Null for an unknown key. Addresses and sizes of different families count as equal.
Comparator comparator(std::string_view key) {
  using Ref = const Address&;
  if (key == "port") return [](Ref, Ref) { return 0; };
  if (key == "name") return [](Ref a, Ref b) { return a.interface->name.compare(b.interface->name); };
  if (key == "type") return [](Ref a, Ref b) { return a.network.width - b.network.width; };
  if (key == "default")
    return [](Ref a, Ref b) { return int{b.interface->is_default} - int{a.interface->is_default}; };
  if (key == "size")
    return [](Ref a, Ref b) {
      return a.network.width == b.network.width ? a.network.prefix - b.network.prefix : 0;
    };
  if (key == "address") {
    return [](Ref a, Ref b) {
      if (a.network.width != b.network.width) return 0;
      return int{a.network.address > b.network.address} - int{a.network.address < b.network.address};
    };
  }
  if (key != "private") return nullptr;
  return [matches = is_private()](Ref a, Ref b) {
    return int{a.network.width == b.network.width && matches(b)} - int{matches(a)};
  };
}

Result<AddressList> sorted(std::string_view keys, AddressList list) {
  std::vector<std::pair<Comparator, bool>> order;
  for (std::string_view key : base::split(keys, ',')) {
    key = base::trim(key);
    const bool descending = key.starts_with('-');
    order.emplace_back(comparator(base::to_lower(key.substr(descending || key.starts_with('+') ? 1 : 0))),
                       descending);
    if (!order.back().first) return invalid_argument("unknown sort key: " + base::go_quote(key));
    if (order.size() > kMaxTerms) return invalid_argument("too many sort keys");
  }
  const auto precedes = [&](const Address& a, const Address& b) {
    for (const auto& [compare, descending] : order) {
      if (const int sign = compare(a, b); sign != 0) return descending == (sign > 0);
    }
    return false;
  };
  // This is no strict weak order, so std::sort() is undefined and the algorithm shows in the result. Go sorts
  // up to twelve elements by insertion; longer lists are merged from such runs.
  constexpr std::size_t kRun = 12;
  for (std::size_t i = 1; i < list.size(); ++i) {
    for (std::size_t j = i; j % kRun != 0 && precedes(list[j], list[j - 1]); --j)
      std::swap(list[j], list[j - 1]);
  }
  for (std::size_t run = kRun; run < list.size(); run *= 2) {
    const AddressList runs = list;
    for (std::size_t begin = 0; begin + run < list.size(); begin += 2 * run) {
      const std::size_t middle = begin + run, end = std::min(middle + run, list.size());
      for (std::size_t out = begin, left = begin, right = middle; out < end; ++out)
        list[out] =
            runs[left == middle || (right < end && precedes(runs[right], runs[left])) ? right++ : left++];
    }
  }
  return list;
}

AddressList kept(AddressList list, const Predicate& wanted) {
  std::erase_if(list, std::not_fn(wanted));
  return list;
}

Result<Value> joined(std::string_view attribute, std::string_view separator, std::span<const Address> list) {
  std::string out;
  for (const Address& at : list) {
    const Result<std::string> text = at.attribute(attribute);
    if (!text.ok()) return text.status();
    out.append(&at == list.data() ? "" : separator).append(*text);
    if (out.size() > kMaxSize) return invalid_argument("the result is too long");
  }
  return Value(std::move(out));
}

Result<Value> of_first(std::string_view attribute, std::span<const Address> list) {
  return joined(attribute, "", list.first(list.empty() ? 0 : 1));
}

/// Get{Private,Public}{Interfaces,IP,IPs}. The last form includes interfaces that are down.
Result<Value> by_scope(const Call& call) {
  AddressList list =
      kept(call.machine,
           call.name.starts_with("GetPrivate") ? is_private() : Predicate(std::not_fn(is_private())));
  list = kept(std::move(list), address_class("forwardable"));
  if (call.name.ends_with("IPs")) return joined("address", " ", *sorted("type,size", list));
  list = *sorted("default,type,size", kept(list, [](const Address& at) { return at.interface->up; }));
  if (call.name.ends_with("IP")) return of_first("address", list);
  return Value(std::move(list));
}

/// GetInterfaceIP and GetInterfaceIPs. The pattern is not anchored.
Result<Value> by_name(const Call& call) {
  const Result<Predicate> named = predicate("name", call.text(0));
  if (!named.ok()) return named.status();
  const AddressList list = *sorted("type,size", kept(call.machine, *named));
  return call.name.ends_with("IPs") ? joined("address", " ", list)
                                    : of_first("address", kept(list, address_class("forwardable")));
}

Result<Value> default_interfaces(const Call& call) {
  AddressList list = kept(call.machine, [](const Address& at) { return at.interface->is_default; });
  if (list.empty()) return invalid_argument("there is no default IPv4 route with a gateway");
  return Value(std::move(list));
}

Result<Value> attribute_of(const Call& call) {
  if (const auto* one = std::get_if<Address>(&call.arguments[1]))
    return as_value(one->attribute(call.text(0)));
  if (const auto* list = std::get_if<AddressList>(&call.arguments[1])) return of_first(call.text(0), *list);
  return invalid_argument("expected an interface or a list of them");
}

/// Removes only adjacent duplicates.
Result<Value> unique_addresses(const Call& call) {
  AddressList result;
  std::string previous;
  for (const Address& at : call.list(1)) {
    const Result<std::string> key =
        at.attribute(base::to_lower(call.text(0)) == "address" ? "string" : call.text(0));
    if (!key.ok()) return key.status();
    if (std::exchange(previous, *key) != *key) result.push_back(at);
  }
  return Value(std::move(result));
}

Result<Value> limit_addresses(const Call& call) {
  const AddressList& list = call.list(1);
  if (call.number(0) < 0) return invalid_argument("the limit must not be negative");
  return Value(
      AddressList(list.begin(), list.begin() + std::min<std::int64_t>(call.number(0), std::ssize(list))));
}

Result<Value> offset_addresses(const Call& call) {
  const AddressList& list = call.list(1);
  const std::int64_t offset = call.number(0), size = std::ssize(list);
  if (offset > size || offset < -size)
    return invalid_argument("there are only " + std::to_string(size) + " addresses");
  return Value(AddressList((offset < 0 ? list.end() : list.begin()) + offset, list.end()));
}

Result<Value> calculate_addresses(const Call& call) {
  AddressList list = call.list(2);
  for (Address& at : list) {
    const Result<Network> result = at.network.calculate(base::to_lower(call.text(0)), call.text(1));
    if (!result.ok()) return result.status();
    at.network = *result;
  }
  return Value(std::move(list));
}

constexpr Function kSockaddrFunctions[] = {
    {"GetAllInterfaces", "", [](const Call& call) -> Result<Value> { return Value(call.machine); }},
    {"GetDefaultInterfaces", "", default_interfaces},
    {"GetPrivateInterfaces", "", by_scope},
    {"GetPrivateIP", "", by_scope},
    {"GetPrivateIPs", "", by_scope},
    {"GetPublicInterfaces", "", by_scope},
    {"GetPublicIP", "", by_scope},
    {"GetPublicIPs", "", by_scope},
    {"GetInterfaceIP", "s", by_name},
    {"GetInterfaceIPs", "s", by_name},
    {"include", "ssl", select_addresses},
    {"exclude", "ssl", select_addresses},
    {"sort", "sl", [](const Call& call) { return as_value(sorted(call.text(0), call.list(1))); }},
    {"attr", "s?", attribute_of},
    {"join", "ssl", [](const Call& call) { return joined(call.text(0), call.text(1), call.list(2)); }},
    {"unique", "sl", unique_addresses},
    {"limit", "il", limit_addresses},
    {"offset", "il", offset_addresses},
    {"math", "ssl", calculate_addresses},
};

}  // namespace

Result<std::string> Address::attribute(std::string_view name) const {
  const std::string wanted = base::to_lower(name);
  if (wanted == "name") return interface->name;
  if (wanted != "flags") return network.attribute(wanted);
  std::string flags;
  for (const auto& [flag, member] : kInterfaceFlags) {
    if (interface->*member) flags.append(flags.empty() ? "" : "|").append(flag);
  }
  return flags.empty() ? "0" : flags;
}

std::span<const Function> sockaddr_functions() { return kSockaddrFunctions; }

}  // namespace discovery::config::tmpl
