#include "tests/unit/simulation/cluster/dns_probe.h"

#include <utility>
#include <variant>

#include <catch2/catch.hpp>

#include "lib/frontend/dns/message.h"
#include "tests/unit/simulation/cluster/registers.h"

namespace discovery::node {
namespace {

/// Node metadata comes as TXT records of the form "key=value".
void deliver_reply(dns::Bytes bytes, const DnsProbe::Found& found) {
  const Result<dns::Message> reply = dns::decode(bytes);
  REQUIRE(reply.ok());
  if (reply->rcode() == dns::Rcode::kServerFailure) return;
  const std::string text =
      reply->answers.empty() ? "=" : std::get<dns::Txt>(reply->answers[0].data).strings.at(0);
  found(text.substr(text.find('=') + 1));
}

}  // namespace

DnsProbe::DnsProbe(AgentStack& agent)
    : buffer_(dns::kMaxMessageBytes),
      collecting_(agent.parts().env->make_timer()),
      responder_({.zone = std::make_shared<const dns::Zone>(agent.zone()),
                  .backend = agent.parts().backend,
                  .clock = &agent.parts().env->clock()},
                 [this] { collecting_->start({}, [this] { collect(); }); }) {}

void DnsProbe::look_up(Found found) {
  dns::Message query;
  query.questions.push_back(
      {*dns::DomainName::parse(std::string(kProbe) + ".node.dc1.consul"), dns::Type::kTxt});
  const std::string bytes = dns::encode(query, false);
  const auto outcome = responder_.respond(dns::bytes_of(bytes), dns::Transport::kTcp, buffer_);
  if (outcome.ticket == 0) return deliver_reply({buffer_.data(), outcome.size}, found);
  waiting_.emplace(outcome.ticket, std::move(found));
}

void DnsProbe::collect() {
  responder_.collect(buffer_, [this](dns::Responder::Ticket ticket, dns::Bytes reply) {
    deliver_reply(reply, waiting_.at(ticket));
    waiting_.erase(ticket);
  });
}

}  // namespace discovery::node
