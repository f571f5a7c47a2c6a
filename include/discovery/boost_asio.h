#pragma once

/// \file
/// For programs that use Boost.Asio 1.74 or later: completions on its executors, and operations started with
/// a completion token. Opt-in, because it includes Boost. The agent keeps its own event loop.

#include <memory>
#include <utility>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/version.hpp>
#if BOOST_ASIO_VERSION >= 101900
#include <boost/asio/associated_cancellation_slot.hpp>
#endif

#include <discovery/asio_adapter.h>
#include <discovery/async.h>
#include <discovery/env.h>

namespace discovery::inline v0 {
namespace detail {

/// Boost.Asio, for discovery/asio_adapter.h.
struct BoostAsio {
  using AnyExecutor = boost::asio::any_io_executor;
  static void post(const auto& executor, auto task) { boost::asio::post(executor, std::move(task)); }
  static auto work_of(const auto& handler) {
    return boost::asio::make_work_guard(boost::asio::get_associated_executor(handler));
  }
#if BOOST_ASIO_VERSION >= 101900
  using Cancellation = boost::asio::cancellation_type;
  static auto slot_of(const auto& handler) { return boost::asio::get_associated_cancellation_slot(handler); }
#endif
};

}  // namespace detail

/// The adapters for Boost.Asio.
namespace boost_asio {

/// An executor for Environment::executor. Use a strand if several threads run its context. Threads: safe.
inline std::shared_ptr<Executor> make_executor(boost::asio::any_io_executor executor) {
  return std::make_shared<detail::AsioExecutor<detail::BoostAsio>>(std::move(executor));
}

/// Starts an operation; `token` says how its Result<T> is taken. The handler runs on its associated executor.
/// From Boost 1.77 on, terminal or partial cancellation requests a stop on Async::stop_source().
template <class T, class Token>
auto start(Async<T> operation, Token&& token) {
  return boost::asio::async_initiate<Token, void(Result<T>)>(detail::Initiation<detail::BoostAsio>(), token,
                                                             std::move(operation));
}

}  // namespace boost_asio
}  // namespace discovery::inline v0
