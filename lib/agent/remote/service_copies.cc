#include "lib/agent/remote/service_copies.h"

#include <algorithm>
#include <utility>

#include "lib/agent/remote/registrations.h"

namespace discovery::remote {

ServiceCopies::ServiceCopies(Link& link, std::function<bool(const std::string&)> wanted,
                             std::function<void()> removed)
    : link_(link), wanted_(std::move(wanted)), removed_(std::move(removed)) {}

void ServiceCopies::note_present(const std::string& id, const std::string& token) {
  if (link_.options().urls.size() < 2) return;
  holders_[link_.connections().current_url()].tokens[id] = token;
  if (timer_) return;
  timer_ = link_.env().make_timer();
  sweep_later();
}

void ServiceCopies::note_absent(const std::string& id) {
  const auto holder = holders_.find(link_.connections().current_url());
  if (holder != holders_.end()) holder->second.tokens.erase(id);
}

bool ServiceCopies::is_leftover(std::size_t url, const std::string& id) const {
  if (!wanted_(id)) return true;
  const auto current = holders_.find(link_.connections().current_url());
  return link_.up() && current != holders_.end() && current->first != url &&
         current->second.tokens.contains(id);
}

void ServiceCopies::sweep_later() {
  timer_->start(kInterval, [this] {
    sweep_later();
    for (auto& [url, holder] : holders_) {
      if (holder.removal) continue;
      holder.connections.reset();
      remove_next(url, {});
    }
  });
}

void ServiceCopies::remove_next(std::size_t url, const std::string& after) {
  Holder& holder = holders_.at(url);
  const auto copy = std::find_if(holder.tokens.upper_bound(after), holder.tokens.end(),
                                 [&](const auto& entry) { return is_leftover(url, entry.first); });
  if (copy == holder.tokens.end()) return;
  Request request = deregister_request(true, copy->first);
  request.timeout = link_.options().limits.pulse_timeout;
  const std::string& token = copy->second.empty() ? link_.options().token : copy->second;
  if (!token.empty()) request.message.headers.add("X-Consul-Token", token);
  if (!holder.connections) holder.connections = link_.connections().to_url(url);
  holder.removal = holder.connections->send(
      std::move(request), [this, url, &holder, id = copy->first](const Ending& ending) {
        holder.removal.reset();
        if (!ending.response.ok()) return;
        const int status = ending.response->status;
        // Older agents report an unknown service with 500.
        const bool is_final = status == 200 || status == 403 || status == 404 ||
                              ending.response->body.find("Unknown service") != std::string::npos;
        if (is_final) holder.tokens.erase(id);
        if (status == 200) removed_();
        remove_next(url, id);
      });
}

}  // namespace discovery::remote
