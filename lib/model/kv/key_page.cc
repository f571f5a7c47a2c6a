#include "lib/model/kv/key_page.h"

#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace discovery::model {
namespace {

template <class Rows, class KeyOf>
void cut_rows_to_page(Rows& rows, const KeyPage& page, KeyOf key_of_row) {
  if (!page.after.empty())
    std::erase_if(rows, [&](const auto& row) { return key_of_row(row) <= page.after; });
  if (page.limit != 0 && rows.size() > page.limit) rows.resize(page.limit);
}

}  // namespace

const KeyPage* page_of(const Query& query) {
  const KeyPage* page = nullptr;
  if (const auto* entries = std::get_if<ListKeysWithValues>(&query)) page = &entries->page;
  if (const auto* names = std::get_if<ListKeys>(&query)) page = &names->page;
  return page != nullptr && is_paged(*page) ? page : nullptr;
}

void cut_to_page(const Query& query, Value& value) {
  const KeyPage* const page = page_of(query);
  if (page == nullptr) return;
  if (auto* entries = std::get_if<KvEntries>(&value))
    cut_rows_to_page(*entries, *page, [](const KvEntryRef& entry) { return entry->key(); });
  if (auto* names = std::get_if<Names>(&value))
    cut_rows_to_page(*names, *page, [](const std::string& name) { return std::string_view(name); });
}

}  // namespace discovery::model
