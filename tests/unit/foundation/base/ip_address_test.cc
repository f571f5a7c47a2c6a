#include "lib/foundation/base/ip_address.h"

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

TEST_CASE("IP addresses are parsed from text and hexadecimal digits") {
  CHECK(IpAddress::parse("192.0.2.1")->to_hex() == "c0000201");
  CHECK(IpAddress::parse("2001:DB8::1")->to_text() == "2001:db8::1");
  CHECK(IpAddress::parse("2001:db8::1")->to_hex() == "20010db8000000000000000000000001");
  for (const char* text : {"", "web", "192.0.2", "192.0.2.256", "192.0.2.1 ", "1.2.3.4:80", "fe80::1%eth0"}) {
    CHECK_FALSE(IpAddress::parse(text));
    CHECK_FALSE(is_ip_address(text));
  }
  CHECK(is_ip_address("0000:0000:0000:0000:0000:ffff:192.168.100.200"));
  CHECK_FALSE(IpAddress::parse(std::string_view("192.0.2.1\0", 10)));
  CHECK(IpAddress::from_hex("C0000201")->to_text() == "192.0.2.1");
  for (const char* digits : {"c000020", "g0000201", "0x000201", "-0000201", "+1000201"})
    CHECK_FALSE(IpAddress::from_hex(digits));
}

TEST_CASE("an IPv4-mapped address is IPv4 unless it is parsed exactly") {
  CHECK(IpAddress::parse("::ffff:192.0.2.1") == IpAddress::parse("192.0.2.1"));
  const auto exact = IpAddress::parse_exact("::ffff:192.0.2.1");
  CHECK(exact->bytes().size() == 16);
  CHECK(exact->unmapped().to_text() == "192.0.2.1");
  CHECK_FALSE(IpAddress::parse("::1")->is_v4());
}

TEST_CASE("a CIDR block contains its addresses") {
  const auto ten = Cidr::parse("10.0.0.0/8");
  REQUIRE(ten);
  CHECK(ten->contains("10.255.1.2"));
  CHECK(ten->contains("::ffff:10.1.2.3"));
  CHECK_FALSE(ten->contains("11.0.0.1"));
  CHECK_FALSE(ten->contains("::1"));
  CHECK_FALSE(ten->contains(""));
  CHECK(Cidr::parse("127.0.0.1/32")->contains("127.0.0.1"));
  CHECK_FALSE(Cidr::parse("127.0.0.1/32")->contains("127.0.0.2"));
  CHECK(Cidr::parse("192.168.4.0/22")->contains("192.168.7.9"));
  CHECK_FALSE(Cidr::parse("192.168.4.0/22")->contains("192.168.8.1"));
  CHECK(Cidr::parse("0.0.0.0/0")->contains("1.2.3.4"));
  CHECK_FALSE(Cidr::parse("0.0.0.0/0")->contains("::1"));
  CHECK(Cidr::parse("::/0")->contains("1.2.3.4"));
  CHECK(Cidr::parse("::ffff:10.0.0.0/104")->contains("10.1.2.3"));
  CHECK(Cidr::parse("2001:db8::/32")->contains("2001:db8:1::1"));
}

TEST_CASE("invalid CIDR blocks are refused") {
  for (const char* text :
       {"", "10.0.0.0", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "::/129", "x/8", "10.0.0.0/8x", "/8"})
    CHECK_FALSE(Cidr::parse(text));
  const std::vector<std::string> texts{"x", "::1/128"};
  CHECK(parse_cidrs(texts).size() == 1);
}

}  // namespace
}  // namespace discovery::base
