#pragma once

/// \file
/// The commands, one file per family; the table in cli.cc names them.

#include "daemon/cli/command.h"
#include "lib/model/forward.h"

namespace discovery::cli {

// acl.cc
/// The commands about one kind of record.
template <model::AclKind kind>
struct AclCommands {
  static std::unique_ptr<Command> create();
  static std::unique_ptr<Command> read();
  static std::unique_ptr<Command> update();
  static std::unique_ptr<Command> remove();
  static std::unique_ptr<Command> list();
};
std::unique_ptr<Command> make_acl_bootstrap();
std::unique_ptr<Command> make_acl_set_agent_token();
std::unique_ptr<Command> make_acl_token_clone();
// acl_explain.cc
std::unique_ptr<Command> make_acl_explain();
std::unique_ptr<Command> make_acl_learn();

// agent.cc
std::unique_ptr<Command> make_force_leave();
std::unique_ptr<Command> make_info();
std::unique_ptr<Command> make_join();
std::unique_ptr<Command> make_leave();
std::unique_ptr<Command> make_reload();

// catalog.cc
std::unique_ptr<Command> make_catalog_datacenters();
std::unique_ptr<Command> make_catalog_nodes();
std::unique_ptr<Command> make_catalog_services();

// completion.cc
std::unique_ptr<Command> make_completion();

// config.cc
std::unique_ptr<Command> make_config_delete();
std::unique_ptr<Command> make_config_list();
std::unique_ptr<Command> make_config_read();
std::unique_ptr<Command> make_config_write();

// connect_ca.cc
std::unique_ptr<Command> make_connect_ca_get_config();
std::unique_ptr<Command> make_connect_ca_set_config();

// debug.cc
std::unique_ptr<Command> make_debug();

// doctor.cc
std::unique_ptr<Command> make_doctor();

// event.cc
std::unique_ptr<Command> make_event();

// intention.cc
std::unique_ptr<Command> make_intention_check();
std::unique_ptr<Command> make_intention_create();
std::unique_ptr<Command> make_intention_delete();
std::unique_ptr<Command> make_intention_get();
std::unique_ptr<Command> make_intention_list();
std::unique_ptr<Command> make_intention_match();

// keyring.cc
std::unique_ptr<Command> make_keygen();
std::unique_ptr<Command> make_keyring();

// kv.cc
std::unique_ptr<Command> make_kv_delete();
std::unique_ptr<Command> make_kv_get();
std::unique_ptr<Command> make_kv_put();

// kv_history.cc
std::unique_ptr<Command> make_kv_history();
std::unique_ptr<Command> make_kv_history_policy_delete();
std::unique_ptr<Command> make_kv_history_policy_list();
std::unique_ptr<Command> make_kv_history_policy_set();
std::unique_ptr<Command> make_kv_purge_history();
std::unique_ptr<Command> make_kv_rollback();

// kv_transfer.cc
std::unique_ptr<Command> make_kv_export();
std::unique_ptr<Command> make_kv_import();

// lock.cc
std::unique_ptr<Command> make_lock();

// login.cc
std::unique_ptr<Command> make_login();
std::unique_ptr<Command> make_logout();

// maint.cc
std::unique_ptr<Command> make_maint();

// manual.cc
std::unique_ptr<Command> make_manual();

// members.cc
std::unique_ptr<Command> make_members();

// monitor.cc
std::unique_ptr<Command> make_monitor();

// operator.cc
std::unique_ptr<Command> make_autopilot_get_config();
std::unique_ptr<Command> make_autopilot_set_config();
std::unique_ptr<Command> make_autopilot_state();
std::unique_ptr<Command> make_raft_list_peers();
std::unique_ptr<Command> make_raft_remove_peer();
std::unique_ptr<Command> make_raft_transfer_leader();
std::unique_ptr<Command> make_usage_instances();

// peering.cc
std::unique_ptr<Command> make_peering_delete();
std::unique_ptr<Command> make_peering_establish();
std::unique_ptr<Command> make_peering_generate_token();
std::unique_ptr<Command> make_peering_list();
std::unique_ptr<Command> make_peering_read();

// rtt.cc
std::unique_ptr<Command> make_rtt();

// protection.cc
std::unique_ptr<Command> make_protection_delete();
std::unique_ptr<Command> make_protection_list();
std::unique_ptr<Command> make_protection_set();

// services.cc
std::unique_ptr<Command> make_services_deregister();
std::unique_ptr<Command> make_services_register();

// services_export.cc
std::unique_ptr<Command> make_services_export();

// session.cc
std::unique_ptr<Command> make_session_create();
std::unique_ptr<Command> make_session_destroy();
std::unique_ptr<Command> make_session_info();
std::unique_ptr<Command> make_session_list();
std::unique_ptr<Command> make_session_renew();

// snapshot.cc
std::unique_ptr<Command> make_snapshot_inspect();
std::unique_ptr<Command> make_snapshot_restore();
std::unique_ptr<Command> make_snapshot_save();

// validate.cc
std::unique_ptr<Command> make_validate();

// version.cc
std::unique_ptr<Command> make_version();

// watch.cc
std::unique_ptr<Command> make_watch();

/// 32 random bytes in base64 (keyring.cc).
std::string new_gossip_key();

// tls.cc
std::unique_ptr<Command> make_tls_ca_create();
std::unique_ptr<Command> make_tls_cert_create();
std::unique_ptr<Command> make_secure();

// migrate.cc
std::unique_ptr<Command> make_migrate_check();

// daemon/mesh
std::unique_ptr<Command> make_connect_envoy();
std::unique_ptr<Command> make_connect_explain();
std::unique_ptr<Command> make_connect_grpc_bootstrap();
std::unique_ptr<Command> make_connect_redirect_traffic();

// connect_expose.cc
std::unique_ptr<Command> make_connect_expose();

// connect_proxy.cc
std::unique_ptr<Command> make_connect_proxy();

}  // namespace discovery::cli
