#pragma once

/// \file
/// Declarations of the commands for config entries, intentions, the CA and peerings.

#include <string>
#include <string_view>
#include <vector>

#include "lib/model/commands/traits.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/shape.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/peering.h"

namespace discovery::model::commands {

/// What a source of an intention may do; "http" stands for rules about requests.
inline Activity::Change intention_grant(const Part& source, std::string_view name,
                                        const std::string& destination) {
  const std::string_view action = source.text("Action"), peer = source.text("Peer");
  return {action == "allow"  ? "intention.allow"
          : action == "deny" ? "intention.deny"
                             : "intention.http",
          std::string(peer)
              .append(peer.empty() ? "" : "/")
              .append(name)
              .append(" -> ")
              .append(destination, 0, 256)};
}

template <>
struct Traits<ConfigEntryCommand> : Administrative, ValidatedWithState, NeverStamped {
  static Status permit(const ConfigEntryCommand& command, const WriteCheck& check) {
    return may_write(check.caller, *command.entry->kind, command.entry->name);
  }
  static Activity activity(const ConfigEntryCommand& command) {
    const bool deletes = command.verb == ConfigVerb::kDelete || command.verb == ConfigVerb::kDeleteIfIndex;
    Activity result{deletes ? "config.delete" : "config.set",
                    std::string(command.entry->kind->name) + "/" + command.entry->name};
    if (!deletes) result.changes = grants(*command.entry);
    return result;
  }
  static Feature feature(const ConfigEntryCommand& command) {
    if (const Feature found = gateway_feature(*command.entry); found.level > 0) return found;
    if (says_newer(command.entry->root())) return {1, "config entry fields of later Consul releases"};
    return {};
  }
  static Result<bool> in_primary(const ConfigEntryCommand& command) {
    if (command.entry->kind->name != kExportedServices) return true;
    // An entry that was written before this datacenter began to replicate can still be deleted.
    if (command.verb == ConfigVerb::kDelete || command.verb == ConfigVerb::kDeleteIfIndex) return false;
    return invalid_argument("exported-services writes must not target secondary datacenters.");
  }

 private:
  static constexpr Feature kFileCertificates{5, "file-system-certificate entries"};
  static constexpr Feature kGatewayLimits{5, "limits of API gateways"};

  /// Repeated names are cut, so that the result is not much larger than the request.
  static std::vector<Activity::Change> grants(const ConfigEntry& entry) {
    std::vector<Activity::Change> all;
    if (entry.kind->name == kServiceIntentions) {
      for (const Part& source : entry.root().records("Sources"))
        all.push_back(intention_grant(source, source.text("Name"), entry.name));
    }
    if (entry.kind->name != kExportedServices) return all;
    for (const Part& service : entry.root().records("Services")) {
      for (const Part& consumer : service.records("Consumers"))
        all.push_back(
            {"grant.export",
             std::string(consumer.text("Peer")).append(" -> ").append(service.text("Name").substr(0, 256))});
    }
    return all;
  }
  static Feature listener_feature(const Part& listener) {
    if (listener.has("MaxRequestHeadersKB")) return kGatewayLimits;
    return first_feature(listener.record("TLS").records("Certificates"), [](const Part& certificate) {
      return certificate.text("Kind") == kFileSystemCertificate ? kFileCertificates : Feature{};
    });
  }
  static Feature rule_feature(const Part& rule) {
    return first_feature(rule.records("Services"), [](const Part& service) {
      return service.has("Limits") ? kGatewayLimits : Feature{};
    });
  }
  /// An older server cannot decode a new kind, even in a deletion.
  static Feature gateway_feature(const ConfigEntry& entry) {
    const std::string_view kind = entry.kind->name;
    if (kind == kFileSystemCertificate) return kFileCertificates;
    if (kind == kHttpRoute) return first_feature(entry.root().records("Rules"), rule_feature);
    if (kind == kTcpRoute) return rule_feature(entry.root());
    if (kind != kApiGateway) return {};
    const Feature found = first_feature(entry.root().records("Listeners"), listener_feature);
    return found.level == 0 && entry.root().has("Defaults") ? kGatewayLimits : found;
  }
};

template <>
struct Traits<IntentionCommand>
    : Administrative, ValidatedWithState, KnownToConsul, WrittenInPrimary, NeverStamped {
  static Activity activity(const IntentionCommand& command) {
    const IntentionChange& change = *command.change;
    const bool deletes = change.verb == IntentionVerb::kDelete || change.verb == IntentionVerb::kDeleteAll;
    Activity result{
        .operation = deletes ? "intention.delete" : "intention.set",
        .target = change.destination.empty() ? change.id : change.source + " -> " + change.destination,
        .makes_id = true};
    if (!deletes && !change.value.is_null())
      result.changes = {
          intention_grant(Part(source_shape(), &change.value), change.source, change.destination)};
    return result;
  }
  static Status permit(const IntentionCommand& command, const WriteCheck& check) {
    const IntentionChange& change = *command.change;
    std::string destination = change.destination;
    // An ID selects the intention, whatever destination the change names.
    if (!change.id.empty() && change.verb != IntentionVerb::kCreate) {
      const IntentionPtr stored = check.state.intention(change.id);
      destination = stored ? stored->destination : std::string();
      // The empty name stands for an absent intention. A caller may have write on it, but not on all names.
      if (destination.empty() && check.hides_some(Resource::kIntention)) return acl::permission_denied();
    }
    return check.write(Resource::kIntention, destination).ok() ? Status() : acl::permission_denied();
  }
};

/// Consul has the Vault provider and our earlier releases do not, so the leader checks that separately.
template <>
struct Traits<AuthorityCommand>
    : Administrative, ValidatedWithState, KnownToConsul, WrittenLocally, NeverStamped {
  static Activity activity(const AuthorityCommand& command) {
    const AuthorityVerb verb = command.change->verb;
    if (verb == AuthorityVerb::kSign) return {"ca.sign"};
    return {verb == AuthorityVerb::kSignIntermediate ? "ca.sign-intermediate" : "ca.configuration.set"};
  }
  /// The CA checks the permission for the identity in a signing request.
  static Status permit(const AuthorityCommand& command, const WriteCheck& check) {
    return command.change->verb == AuthorityVerb::kSign ? Status() : check.write(Resource::kOperator);
  }
};

template <>
struct Traits<VirtualAddressCommand> : Administrative,
                                       ValidatedWithState,
                                       NeedsWrite<Resource::kMesh>,
                                       KnownToConsul,
                                       WrittenLocally,
                                       NeverStamped {
  static Activity activity(const VirtualAddressCommand& command) {
    return {"virtual-ip.set", command.service};
  }
};

template <>
struct Traits<PeeringCommand> : Administrative,
                                ValidatedWithState,
                                NeedsWrite<Resource::kPeering>,
                                KnownToConsul,
                                WrittenLocally,
                                NeverStamped {
  static Activity activity(const PeeringCommand& command) {
    const PeeringChange& change = *command.change;
    const std::string& name = change.peering.name;
    switch (change.verb) {
      case PeeringVerb::kGenerateToken:
        return {"peering.generate-token", name};
      case PeeringVerb::kEstablish:
        return {"peering.establish", name};
      case PeeringVerb::kMarkDeleted:
      case PeeringVerb::kDelete:
        return {"peering.delete", name};
      case PeeringVerb::kExchangeSecret:
        return {"peering.exchange-secret", change.secret ? change.secret->peering_id : name};
      default:
        return {"peering.set", name};
    }
  }
};

}  // namespace discovery::model::commands
