// What DNS makes of prepared queries.
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "lib/foundation/base/ip_address.h"
#include "tests/unit/frontend/dns/dns_test.h"

namespace discovery::dns {
namespace {

using Texts = std::vector<std::string>;

class Prepared : public Service {
 public:
  static Options five_seconds() {
    Options options;
    options.service_ttl = {{"*", std::chrono::seconds(5)}};
    return options;
  }
  Prepared() : Service(five_seconds()) {
    for (const std::string number : {"1", "2", "3"}) backend.add("web", "n" + number, "192.0.2." + number);
  }
  Texts answers(std::string_view qname, Type type = Type::kA) { return to_texts(ask(qname, type).answers); }
  /// The address that comes first, for a client at this address.
  std::string first_for(std::string_view client) {
    const std::string query = make_query("pq.query.consul", Type::kA);
    const auto address = IpAddress::parse(client);
    const auto outcome = responder->respond(bytes_of(query), Transport::kUdp, buffer, address->bytes());
    const auto message = decode(Bytes(buffer).first(outcome.size));
    return to_text(message->answers.at(0));
  }
};

TEST_CASE("a prepared query's instances have its TTL, or their service's", "[dns][query]") {
  Prepared dns;
  dns.backend.put_query("pq", {.service = "web", .dns = {.ttl = "15s"}});
  CHECK(dns.answers("pq.query.consul") == Texts{"pq.query.consul. 15 A 192.0.2.1",
                                                "pq.query.consul. 15 A 192.0.2.2",
                                                "pq.query.consul. 15 A 192.0.2.3"});
  CHECK(dns.answers("_pq._tcp.query.dc1.consul", Type::kSrv).at(0) ==
        "_pq._tcp.query.dc1.consul. 15 SRV 1 1 80 n1.node.dc1.consul.");
  dns.backend.put_query("pq", {.service = "web"});
  CHECK(dns.answers("pq.query.consul").at(0) == "pq.query.consul. 5 A 192.0.2.1");
  dns.backend.put_query("none", {.service = "gone"});
  for (const char* text : {"none.query.consul", "gone.query.consul", "pq.query.dc9.consul"})
    CHECK(dns.ask(text, Type::kA).rcode() == Rcode::kNameError);
}

TEST_CASE("a prepared query may want what is near its client", "[dns][query]") {
  Prepared dns;
  dns.backend.put_query("pq", {.service = "web", .by_client = true});
  for (int i = 0; i < 10; ++i) {
    CHECK(dns.first_for("192.0.2.2") == "pq.query.consul. 5 A 192.0.2.2");
    CHECK(dns.first_for("192.0.2.3") == "pq.query.consul. 5 A 192.0.2.3");
  }
  std::set<std::string> others;
  for (int i = 0; i < 50; ++i) others.insert(dns.first_for("198.51.100.1"));
  CHECK(others.size() == 3);
}

TEST_CASE("what a prepared query finds is good for the client's subnet", "[dns][query]") {
  Prepared dns;
  dns.backend.put_query("pq", {.service = "web"});
  const Asking subnet{.edns = 1232, .subnet = std::string("\0\1\x18\0\x0A\0\0", 7)};
  const auto scope = [&](std::string_view qname) {
    (void)dns.ask(qname, Type::kA, subnet);
    return static_cast<int>(dns.last.at(dns.last.size() - 4));
  };
  CHECK(scope("pq.query.consul") == 24);
  CHECK(scope("web.service.consul") == 0);
  CHECK(scope("none.query.consul") == 0);
}

}  // namespace
}  // namespace discovery::dns
