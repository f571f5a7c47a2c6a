#include "lib/cluster/state/tables.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>

#include "lib/foundation/base/strings.h"

namespace discovery::state {

void TextPool::share(base::Text& text) {
  if (text.sharers() == 0) return;  // lies in its own word
  const auto found = texts_.find(text.view());
  if (found != texts_.end()) {
    text = *found;
    return;
  }
  if (texts_.size() >= next_sweep_) sweep();
  texts_.insert(text);
}

void TextPool::sweep() {
  absl::erase_if(texts_, [](const base::Text& text) { return text.sharers() == 1; });
  next_sweep_ = std::max(kFirstSweep, texts_.size() * 2);
}

void TextPool::share(base::Labels& labels) {
  labels.for_each([this](base::Text& text) { share(text); });
}

void TextPool::share(const TextPool& other) {
  for (base::Text text : other.texts_) share(text);
}

void TextPool::share(model::Node& node) {
  share(node.address);
  share(node.datacenter);
  share(node.tagged_addresses);
  share(node.meta);
  share(node.peer);
}

void TextPool::share(model::ServiceInstance& service) {
  share(service.kind);
  share(service.name);
  share(service.address);
  for (base::Text& tag : service.tags) share(tag);
  share(service.meta);
}

void TextPool::share(model::HealthCheck& check) {
  share(check.name);
  share(check.status);
  share(check.notes);
  share(check.type);
  share(check.interval);
  share(check.timeout);
}

void TextPool::share(model::Session& session) {
  share(session.name);
  share(session.node);
  share(session.ttl);
  for (base::Text& check : session.checks) share(check);
  if (!session.node_checks) return;
  for (base::Text& check : *session.node_checks) share(check);
}

namespace {

template <class Word>
void copy_lower_word(const char* from, char* to) {
  constexpr Word kOnes = ~Word{0} / 0xFF;
  Word word = 0;
  std::memcpy(&word, from, sizeof word);
  // The top bit of each byte that is 'A' or more, but neither beyond 'Z' nor beyond ASCII.
  const Word ascii = word & 0x7F * kOnes;
  const Word upper = (ascii + (0x80 - 'A') * kOnes) & ~(ascii + (0x7F - 'Z') * kOnes) & ~word;
  word |= (upper & 0x80 * kOnes) >> 2;
  std::memcpy(to, &word, sizeof word);
}

/// Word by word; the last one may overlap the one before it. REQUIRES: the text has at least one.
template <class Word>
char* copy_lower_words(std::string_view text, char* to) {
  const std::size_t last = text.size() - sizeof(Word);
  for (std::size_t at = 0; at < last; at += sizeof(Word)) copy_lower_word<Word>(text.data() + at, to + at);
  copy_lower_word<Word>(text.data() + last, to + last);
  return to + text.size();
}

char* copy_lower(std::string_view text, char* to) {
  if (text.size() >= sizeof(std::uint64_t)) return copy_lower_words<std::uint64_t>(text, to);
  if (text.size() >= sizeof(std::uint32_t)) return copy_lower_words<std::uint32_t>(text, to);
  return std::transform(text.begin(), text.end(), to, [](char c) { return base::to_lower(c); });
}

std::string lower_behind(std::string_view prefix, std::string_view text) {
  std::string out(prefix.size() + text.size(), '\0');
  copy_lower(text, copy_lower(prefix, out.data()));
  return out;
}

}  // namespace

std::string lower(std::string_view text) { return lower_behind({}, text); }

std::string table_key(std::initializer_list<std::string_view> parts) {
  std::size_t size = parts.size() - 1;
  for (const std::string_view part : parts) size += part.size();
  std::string key(size, '\0');
  char* to = key.data();
  for (const std::string_view part : parts) to = copy_lower(part, to) + 1;
  return key;
}

std::string number_key(std::uint32_t number) {
  std::array<char, 9> digits{};
  std::snprintf(digits.data(), digits.size(), "%08x", number);
  return digits.data();
}

std::string service_row(std::string_view service) { return lower_behind("service.", service); }
std::string node_row(std::string_view node) { return lower_behind("node.", node); }
std::string mesh_row(std::string_view service) { return lower_behind("mesh.", service); }

}  // namespace discovery::state
