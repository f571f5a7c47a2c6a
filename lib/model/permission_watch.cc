#include "lib/model/permission_watch.h"

#include <utility>

namespace discovery::model {

acl::IdentityPtr identity_in(const Answer& answer) {
  const auto* const identities = std::get_if<Identities>(&answer.value());
  return identities == nullptr || identities->empty() ? nullptr : identities->front();
}

PermissionWatch::PermissionWatch(Backend& backend, std::string token, Changed changed)
    : changed_(std::move(changed)) {
  Read read;
  read.call.token = std::move(token);
  handle_ = backend.watch(GetIdentity{}, std::move(read), *this);
}

void PermissionWatch::on_answer(const Answer& answer) {
  const Changed changed = changed_;
  changed(identity_in(answer));
}

void PermissionWatch::on_error(const Status& status) {
  const Changed changed = changed_;
  changed(status);
}

}  // namespace discovery::model
