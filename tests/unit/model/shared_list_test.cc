#include "lib/model/shared_list.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/model/catalog/instance_views.h"
#include "lib/model/list_edit.h"

namespace discovery::model {
namespace {

TEST_CASE("a shared list behaves as a vector, and its copies never change", "[model][shared_list]") {
  std::mt19937 random(1);
  int next = 0;
  std::vector<int> expected;
  SharedList<int> list;
  for (int step = 0; step < 2000; ++step) {
    const SharedList<int> copy = list;
    const std::vector<int> copied = expected;
    if (step % 10 == 0) {
      const auto erased = [divisor = static_cast<int>(20 + random() % 200)](int row) {
        return row % divisor == 0;
      };
      REQUIRE(erase_if(list, erased) == std::erase_if(expected, erased));
    } else if (step % 10 == 1) {
      list.push_back(next);
      expected.push_back(next++);
    } else {
      const std::size_t at = random() % (expected.size() + 1);
      const std::size_t removed =
          std::min<std::size_t>(random() % (step % 50 == 2 ? 150 : 3), expected.size() - at);
      std::vector<int> inserted(random() % (step % 50 == 3 ? 200 : 4));
      for (int& row : inserted) row = next++;
      const std::vector<ListEdit> edits{{at, removed, inserted.size()}};
      list = edit_list(list, edits, SharedList<int>(inserted)).value();
      expected = edit_list(expected, edits, inserted).value();
      REQUIRE(list.unshared_rows() <= inserted.size() + 4 * SharedList<int>::kChunkRows);
    }
    REQUIRE(list.size() == expected.size());
    REQUIRE(list.to_vector() == expected);
    REQUIRE(copy.to_vector() == copied);
    if (expected.empty()) continue;
    const std::size_t at = random() % expected.size();
    REQUIRE(list[at] == expected[at]);
    REQUIRE(list.front() == expected.front());
    REQUIRE(list.back() == expected.back());
  }
  CHECK(list.size() > 10 * SharedList<int>::kChunkRows);
}

TEST_CASE("edits that do not fit a list are refused", "[model][shared_list]") {
  const SharedList<int> list{1, 2, 3};
  CHECK_FALSE(edit_list(list, {{4, 0, 0}}, {}));
  CHECK_FALSE(edit_list(list, {{1, SIZE_MAX, 0}}, {}));
  CHECK_FALSE(edit_list(list, {{0, 2, 0}, {1, 1, 0}}, {}));
  CHECK_FALSE(edit_list(list, {{0, 0, 2}}, {7}));
  CHECK_FALSE(edit_list(list, {}, {7}));
}

/// A sorted health list with random changes. Port 0 stands for an instance that views omit.
struct ChangingService {
  explicit ChangingService(unsigned instances) : range(2 * instances) {
    for (unsigned count = 0; count < instances; ++count) change();
  }
  void change() {
    auto node = std::make_shared<Node>();
    node->name = std::to_string(1'000'000 + random() % range);
    auto service = std::make_shared<ServiceInstance>();
    service->port = static_cast<std::int64_t>(random() % 4);
    const auto found = std::partition_point(rows.begin(), rows.end(), [&](const CheckServiceNode& row) {
      return row.node->name.view() < node->name.view();
    });
    const std::size_t exists = found != rows.end() && found->node->name == node->name ? 1 : 0;
    const auto at = static_cast<std::size_t>(std::distance(rows.begin(), found));
    const CheckServiceNodes inserted(exists == 1 && random() % 3 == 0 ? 0 : 1, {node, service, {}});
    rows = edit_list(rows, {{at, exists, inserted.size()}}, inserted).value();
  }
  static std::optional<Instance> convert(const CheckServiceNode& row) {
    if (row.service->port == 0) return std::nullopt;
    return Instance{.node = row.node->name.str(), .port = static_cast<std::uint16_t>(row.service->port)};
  }
  std::vector<Instance> expected() const {
    std::vector<Instance> instances;
    for (const CheckServiceNode& row : rows) {
      if (const auto instance = convert(row)) instances.push_back(*instance);
    }
    return instances;
  }

  const unsigned range;
  std::mt19937 random{2};
  CheckServiceNodes rows;
};

bool view_shows(const Instances& view, const std::vector<Instance>& expected) {
  return std::equal(view.begin(), view.end(), expected.begin(), expected.end(),
                    [](const auto& instance, const Instance& wanted) { return *instance == wanted; });
}

TEST_CASE("the edits between two health lists lead from one to the other", "[model][shared_list]") {
  ChangingService service(500);
  for (const std::size_t changes : {0U, 1U, 1U, 2U, 7U, 128U, 1U}) {
    const CheckServiceNodes before = service.rows;
    for (std::size_t count = 0; count < changes; ++count) service.change();
    const HealthEdits found = find_edits(before, service.rows).value();
    CHECK(found.inserted.size() <= changes);
    const CheckServiceNodes after = edit_list(before, found.edits, found.inserted).value();
    CHECK(std::equal(after.begin(), after.end(), service.rows.begin(), service.rows.end(), same_records));
  }
  CHECK_FALSE(find_edits({}, service.rows));
}

TEST_CASE("views follow a list, share unchanged instances, and never change", "[model][shared_list]") {
  ChangingService service(GENERATE(5U, 110U, 600U));
  InstanceViews views;
  std::shared_ptr<const Instances> last = views.next(service.rows, ChangingService::convert);
  std::map<int, std::pair<std::shared_ptr<const Instances>, std::vector<Instance>>> held;  // by release step
  for (int step = 0; step < 300; ++step) {
    const std::size_t changes = step % 60 == 59 ? 400 : service.random() % 4;
    for (std::size_t count = 0; count < changes; ++count) service.change();
    std::size_t converted = 0;
    const auto view = views.next(service.rows, [&](const CheckServiceNode& row) {
      ++converted;
      return ChangingService::convert(row);
    });
    REQUIRE(view_shows(*view, service.expected()));
    REQUIRE((changes > kMaxEditedRows || converted <= changes));
    std::map<std::string, std::shared_ptr<const Instance>> earlier;
    for (const auto& instance : *last) earlier[instance->node] = instance;
    REQUIRE(std::all_of(view->begin(), view->end(), [&](const auto& instance) {
      const auto& before = earlier[instance->node];
      return !before || before == instance || !(*before == *instance);
    }));
    if (service.random() % 2 == 0)
      held[step + 1 + static_cast<int>(service.random() % 14)] = {view, service.expected()};
    if (const auto due = held.extract(step)) REQUIRE(view_shows(*due.mapped().first, due.mapped().second));
    last = view;
  }
}

TEST_CASE("views may be released on other threads, also after their source", "[model][shared_list]") {
  ChangingService service(300);
  std::vector<std::jthread> readers;
  std::atomic<int> wrong = 0;
  {
    InstanceViews views;
    for (int step = 0; step < 100; ++step) {
      service.change();
      readers.emplace_back([&wrong, view = views.next(service.rows, ChangingService::convert),
                            expected = service.expected()] { wrong += view_shows(*view, expected) ? 0 : 1; });
    }
  }
  readers.clear();
  CHECK(wrong == 0);
}

}  // namespace
}  // namespace discovery::model
