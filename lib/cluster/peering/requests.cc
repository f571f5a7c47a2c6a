#include "lib/cluster/peering/requests.h"

#include <memory>
#include <utility>

#include "lib/cluster/peering/importer.h"
#include "lib/cluster/peering/local_cluster.h"
#include "lib/cluster/state/peerings.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/random.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::peering {
namespace {

using model::PeeringVerb;
using model::SecretStep;

constexpr std::size_t kMaxExchanges = 64;

std::string server_name(const Context& context, const model::TrustBundle& own) {
  return model::peering_server_name(own.trust_domain, context.place.datacenter);
}

Status name_taken(const std::string& name, const std::string& why) {
  return invalid_argument("cannot create peering with name: " + base::go_quote(name) + "; " + why);
}

Status leadership_lost() { return {Code::kUnknownOutcome, "leadership was lost during the request"}; }

/// Once the peer has consumed the token, no failure is a refusal that a caller or follower may retry.
Async<model::Outcome> with_token_consumed(Async<model::Outcome> write) {
  return Async<model::Outcome>::pending([write = std::move(write)](auto done) mutable {
    write.then([done = std::move(done)](Result<model::Outcome> result) mutable {
      if (result.ok()) return done(std::move(result));
      std::string cause = result.status().message();
      cause = cause.substr(0, cause.find("; nothing was changed"));  // true of the write alone
      done(Status(
          Code::kUnknownOutcome,
          "the peer has consumed the token, so generate a new token unless the peering becomes active: " +
              cause));
    });
  });
}

}  // namespace

bool matches_secret(std::string_view stored, std::string_view presented) {
  return !stored.empty() && base::equal_secrets(stored, presented);
}

template <class T>
Async<model::Outcome> Requests::after(Async<T> first, Step next) {
  return base::and_then<model::Outcome>(std::move(first),
                                        [alive = lifetime_.token(), next = std::move(next)](const T&) {
                                          return alive.expired() ? leadership_lost() : next();
                                        });
}

Async<model::Outcome> Requests::carry_out(const model::PeeringChange& request) {
  const model::Peering& wanted = request.peering;
  if (request.verb == PeeringVerb::kMarkDeleted) return mark_deleted(wanted.name);
  if (request.verb == PeeringVerb::kExchangeSecret)
    return grant_stream_secret(request.secret.value_or(SecretStep()));

  const bool dials = request.verb == PeeringVerb::kEstablish;
  if (Status status = model::check_peer_name(wanted.name); !status.ok()) return status;
  const Result<Token> token = dials ? decode_token(request.token) : Token();
  if (!token.ok()) return token.status();
  if (const Status status = model::validate_meta(wanted.meta); !status.ok())
    return invalid_argument("meta tags failed validation: " + status.message());
  if (!context_.connect_enabled)
    return invalid_argument("connect.enabled must be set to true on the servers for peering");
  if (dials) return after(context_.await_ca(), [this, wanted, token] { return establish(wanted, *token); });
  if (!context_.serves_grpc_tls)
    return invalid_argument("TLS for gRPC must be enabled when generating peering tokens");
  if (Status status = check_addresses(wanted.manual_server_addresses); !status.ok()) return status;
  return after(context_.await_ca(), [this, wanted] { return generate_token(wanted); });
}

Async<model::Outcome> Requests::generate_token(const model::Peering& wanted) {
  const state::Snapshot snapshot = context_.store.snapshot();
  model::Peering peering;
  if (const model::PeeringPtr known = state::find_peering(snapshot, wanted.name)) {
    if (known->dials()) return name_taken(wanted.name, "there is already an established peering");
    if (!known->deleted_at.empty()) return name_taken(wanted.name, "it is still being deleted");
    peering = *known;
    peering.state = model::PeeringState::kPending;  // revives a terminated one
  } else {
    peering.id = env::random_uuid(context_.env.random());
    peering.name = wanted.name;
    peering.meta = wanted.meta;
  }
  const Result<model::Names> addresses = own_addresses(snapshot, context_.place.datacenter);
  if (!addresses.ok()) return invalid_argument(addresses.status().message());
  const model::TrustBundle own = *own_bundle(snapshot);
  const Token token{
      own.root_pems, wanted.manual_server_addresses,          *addresses,    server_name(context_, own),
      peering.id,    env::random_uuid(context_.env.random()), context_.place};
  return write(peering_command(PeeringVerb::kWrite, peering,
                               SecretStep{SecretStep::Kind::kGenerateToken, peering.id, token.secret, {}}),
               encode_token(token));
}

Async<model::Outcome> Requests::establish(const model::Peering& wanted, const Token& token) {
  const state::Snapshot snapshot = context_.store.snapshot();
  if (token.server_name == server_name(context_, *own_bundle(snapshot)))
    return invalid_argument("cannot create a peering within the same cluster " +
                            base::go_quote(token.server_name) +
                            ". Refer to the `exported-services` documentation if you want to export between "
                            "partitions without peering");
  const model::PeeringPtr known = state::find_peering(snapshot, wanted.name);
  if (known && !known->dials())
    return name_taken(wanted.name, "there is an existing peering expecting to be dialed");
  if (known && !known->deleted_at.empty()) return name_taken(wanted.name, "it is still being deleted");
  model::Peering peering;
  peering.id = known ? known->id : env::random_uuid(context_.env.random());
  peering.name = wanted.name;
  peering.meta = wanted.meta;
  peering.state = model::PeeringState::kEstablishing;
  peering.peer_id = token.peering_id;
  peering.peer_ca_pems = token.ca;
  peering.peer_server_name = token.server_name;
  peering.peer_server_addresses = token.addresses;
  peering.manual_server_addresses = token.manual_addresses;
  peering.remote = token.remote;
  // A bad token changes nothing, except that the local gateways route only to stored addresses.
  if (!peers_through_gateways(snapshot)) return obtain_stream_secret(peering, token.secret);
  return after(write(peering_command(PeeringVerb::kWrite, peering)),
               [this, peering, secret = token.secret] { return obtain_stream_secret(peering, secret); });
}

Async<model::Outcome> Requests::obtain_stream_secret(const model::Peering& peering,
                                                     const std::string& secret) {
  exchanges_.remove_if([](const SecretExchange& exchange) { return exchange.finished(); });
  if (exchanges_.size() >= kMaxExchanges)
    return Status(Code::kResourceExhausted, "too many peerings are being established (limit " +
                                                std::to_string(kMaxExchanges) + "); try again later");
  // after() starts it at once, and an exchange succeeds only while this exists.
  auto exchange = Async<std::string>::pending([this, peering, secret](auto done) {
    const state::Snapshot snapshot = context_.store.snapshot();
    const std::string& datacenter = context_.place.datacenter;
    exchanges_.emplace_back(context_.env, peering, exit_addresses(snapshot, datacenter),
                            dial_addresses(snapshot, datacenter, peering), secret, std::move(done));
  });
  return base::and_then<model::Outcome>(std::move(exchange), [this, peering](const std::string& granted) {
    const SecretStep step{SecretStep::Kind::kEstablish, peering.id, {}, granted};
    return with_token_consumed(write(peering_command(PeeringVerb::kWrite, peering, step)));
  });
}

Async<model::Outcome> Requests::grant_stream_secret(SecretStep step) {
  for (const model::PeeringPtr& peering : state::list_peerings(context_.store.snapshot())) {
    if (peering->id != step.peering_id || !peering->active() ||
        !matches_secret(peering->secrets.establishment, step.establishment))
      continue;
    step.kind = SecretStep::Kind::kExchange;
    step.stream = env::random_uuid(context_.env.random());
    return write(peering_command(PeeringVerb::kWriteSecret, {}, step), step.stream);
  }
  return Status(Code::kPermissionDenied, "invalid peering establishment secret");
}

Async<model::Outcome> Requests::mark_deleted(const std::string& name) {
  const model::PeeringPtr known = state::find_peering(context_.store.snapshot(), name);
  if (!known || !known->deleted_at.empty()) return model::Outcome();
  model::Peering marked;
  marked.id = known->id;
  marked.name = known->name;
  marked.state = model::PeeringState::kDeleting;
  marked.manual_server_addresses = known->manual_server_addresses;
  marked.peer_server_addresses = known->peer_server_addresses;
  marked.deleted_at = base::format_timestamp(context_.env.clock().wall().time_since_epoch());
  return write(peering_command(PeeringVerb::kWrite, std::move(marked)));
}

Async<model::Outcome> Requests::write(const model::Command& command, std::string result) {
  return base::and_then<model::Outcome>(context_.propose(command),
                                        [result = std::move(result)](model::Outcome outcome) {
                                          outcome.id = result;
                                          return outcome;
                                        });
}

}  // namespace discovery::peering
