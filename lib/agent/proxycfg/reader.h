#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lib/agent/proxycfg/inputs.h"
#include "lib/model/config/config_entry.h"

namespace discovery::proxycfg {

/// Typed access to Inputs, which remembers whether anything was missing.
class Reader {
 public:
  /// What a failure means for an input that has never had a value.
  enum class Need : std::uint8_t {
    kRequired,    ///< the result is incomplete
    kOptional,    ///< the input counts as empty, unless the local servers are merely unreachable
    kBestEffort,  ///< the same, but it is waited for only briefly; servers without peering are no error
  };

  /// How an input stands.
  enum class State : std::uint8_t {
    kCurrent,
    kStale,    ///< its last value, since it cannot be read now
    kUnknown,  ///< it could not be read yet
    kRefused,  ///< it has no value because of the token or the query
  };
  /// Names an input in error messages.
  struct Subject {
    std::string_view what;
    std::string_view name{};
  };

  explicit Reader(Inputs& inputs) : inputs_(inputs) {}

  /// Null if there is no value.
  template <class Rows>
  std::shared_ptr<const Rows> rows(model::Query query, Need need, Subject subject,
                                   const std::string& datacenter = {}, const std::string& filter = {}) {
    const Input& input = inputs_.read(std::move(query), datacenter, filter);
    note(input, need, subject, !datacenter.empty());
    if (!input.answer) return nullptr;
    return {input.answer, &std::get<Rows>(input.answer->value())};
  }
  /// The first row, or an empty one.
  template <class Rows>
  typename Rows::value_type first(model::Query query, Need need, Subject subject) {
    const auto all = rows<Rows>(std::move(query), need, subject);
    return all && !all->empty() ? all->front() : typename Rows::value_type();
  }
  model::ConfigEntryPtr entry(std::string_view kind, std::string_view name, Need need);
  model::LeafPtr leaf(const std::string& service, const std::vector<std::string>& dns_names, Need need);
  /// \name With Need::kBestEffort
  /// @{
  model::LeafPtr mesh_gateway_leaf(const std::string& gateway);
  const std::vector<Result<PeerTrust>>& peers(const model::ListTrustBundles& query);
  /// @}

  bool complete() const { return complete_; }
  /// The failure that keeps the result incomplete, or else any other.
  const Status& status() const { return status_; }
  /// Why the token may not read a required input; ok if it may.
  const Status& denial() const { return denial_; }
  /// Of the input that was read last.
  State last_state() const { return last_state_; }

 private:
  void note(const Input& input, Need need, Subject subject, bool other_datacenter);

  Inputs& inputs_;
  bool complete_ = true;
  Status status_, denial_;
  State last_state_ = State::kUnknown;
};

}  // namespace discovery::proxycfg
