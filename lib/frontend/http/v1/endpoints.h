#pragma once

/// \file
/// The endpoints of the HTTP API, version 1, by family; the table in routes.cc says which path leads to
/// which. Each does what Consul's documentation says of its path
/// (https://developer.hashicorp.com/consul/api-docs).

#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"

namespace discovery::http::v1 {

/// \name Key/value store (.../api-docs/kv)
/// @{
/// GET, PUT, DELETE /v1/kv/:key: one key, or with `recurse` or `keys` all below a prefix.
void kv(Request& request, Reply reply);
/// @}

/// \name Transactions (.../api-docs/txn)
/// @{
/// PUT /v1/txn: several operations of which all happen or none.
void txn(Request& request, Reply reply);
/// @}

/// \name Sessions (.../api-docs/session)
/// @{
/// PUT /v1/session/create: makes one; with `while-connected` it ends with the connection at the latest.
void session_create(Request& request, Reply reply);
/// PUT /v1/session/destroy/:id: ends one.
void session_destroy(Request& request, Reply reply);
/// PUT /v1/session/renew/:id: puts off its end by its TTL.
void session_renew(Request& request, Reply reply);
/// GET /v1/session/info/:id: it, or nothing.
void session_info(Request& request, Reply reply);
/// GET /v1/session/list: all of them.
void session_list(Request& request, Reply reply);
/// GET /v1/session/node/:node: those of a node.
void session_node(Request& request, Reply reply);
/// @}

/// \name Prepared queries (.../api-docs/query)
/// @{
/// GET /v1/query: all of them. POST: makes one.
void query(Request& request, Reply reply);
/// GET, PUT, DELETE /v1/query/:id: one of them. GET /v1/query/:id_or_name/execute: what it finds;
/// .../explain: what would be executed. These paths look at their methods themselves.
void query_specific(Request& request, Reply reply);
/// @}

/// \name Certificate authority of the mesh (.../api-docs/connect/ca)
/// @{
/// GET /v1/connect/ca/roots: the certificates that are trusted; with `pem` they alone.
void connect_ca_roots(Request& request, Reply reply);
/// GET /v1/agent/connect/ca/roots: the same, as the agent's own proxies ask for it.
void agent_connect_ca_roots(Request& request, Reply reply);
/// GET, PUT /v1/connect/ca/configuration: how certificates are made.
void connect_ca_configuration(Request& request, Reply reply);
/// GET /v1/agent/connect/ca/leaf/:service: the certificate of a service, with its key.
void agent_connect_ca_leaf(Request& request, Reply reply);
/// POST /v1/agent/connect/authorize: whether the holder of a certificate may connect to a service.
void agent_connect_authorize(Request& request, Reply reply);
/// @}

/// \name Configuration entries (.../api-docs/config)
/// @{
/// PUT /v1/config: sets one; with `cas` only if its index is still that.
void config_apply(Request& request, Reply reply);
/// GET /v1/config/:kind: all of a kind; with /:name one. DELETE: the latter goes.
void config_entries(Request& request, Reply reply);
/// GET, POST /v1/discovery-chain/:service: where requests to a service go (.../api-docs/discovery-chain).
void discovery_chain(Request& request, Reply reply);
/// PUT /v1/internal/service-virtual-ip: further addresses of a service in the mesh.
void service_virtual_ip(Request& request, Reply reply);
/// @}

/// \name Intentions (.../api-docs/connect/intentions)
/// @{
/// GET /v1/connect/intentions: all of them. POST: makes one with an ID.
void connect_intentions(Request& request, Reply reply);
/// GET, PUT, DELETE /v1/connect/intentions/:id: one of these.
void connect_intention(Request& request, Reply reply);
/// GET, PUT, DELETE /v1/connect/intentions/exact: the one between `source` and `destination`.
void connect_intentions_exact(Request& request, Reply reply);
/// GET /v1/connect/intentions/match: those that speak of services, on the side that `by` names.
void connect_intentions_match(Request& request, Reply reply);
/// GET /v1/connect/intentions/check: whether `source` may connect to `destination`.
void connect_intentions_check(Request& request, Reply reply);
/// @}

/// \name Snapshots (.../api-docs/snapshot)
/// @{
/// GET /v1/snapshot: the whole state as an archive. PUT: replaces it by that of one.
void snapshot(Request& request, Reply reply);
/// @}

/// \name Catalog (.../api-docs/catalog)
/// @{
/// PUT /v1/catalog/register: makes or changes a node with a service and checks.
void catalog_register(Request& request, Reply reply);
/// PUT /v1/catalog/deregister: removes a node, a service or a check.
void catalog_deregister(Request& request, Reply reply);
/// GET /v1/catalog/datacenters: the names of the known datacenters.
void catalog_datacenters(Request& request, Reply reply);
/// GET /v1/catalog/nodes: all nodes.
void catalog_nodes(Request& request, Reply reply);
/// GET /v1/catalog/services: all service names with their tags.
void catalog_services(Request& request, Reply reply);
/// GET /v1/catalog/service/:service: its instances.
void catalog_service(Request& request, Reply reply);
/// GET /v1/catalog/connect/:service: those that speak for it in the mesh.
void catalog_connect(Request& request, Reply reply);
/// GET /v1/catalog/node/:node: the node and its services, as an object by id.
void catalog_node(Request& request, Reply reply);
/// GET /v1/catalog/node-services/:node: the node and its services, as a list.
void catalog_node_services(Request& request, Reply reply);
/// GET /v1/catalog/gateway-services/:gateway: the services bound to it.
void catalog_gateway_services(Request& request, Reply reply);
/// @}

/// \name Health (.../api-docs/health)
/// @{
/// GET /v1/health/node/:node: its checks.
void health_node(Request& request, Reply reply);
/// GET /v1/health/checks/:service: the checks of its instances.
void health_checks(Request& request, Reply reply);
/// GET /v1/health/state/:state: the checks in that state, or `any`.
void health_state(Request& request, Reply reply);
/// GET /v1/health/service/:service: its instances with node and checks.
void health_service(Request& request, Reply reply);
/// GET /v1/health/connect/:service: as health_service(), of those that speak for it in the mesh.
void health_connect(Request& request, Reply reply);
/// GET /v1/health/ingress/:service: as health_service(), of the ingress gateways that expose it.
void health_ingress(Request& request, Reply reply);
/// @}

/// \name Network coordinates (.../api-docs/coordinate)
/// @{
/// GET /v1/coordinate/datacenters: the servers of each datacenter with their coordinates.
void coordinate_datacenters(Request& request, Reply reply);
/// GET /v1/coordinate/nodes: the nodes' coordinates.
void coordinate_nodes(Request& request, Reply reply);
/// GET /v1/coordinate/node/:node: those of one node.
void coordinate_node(Request& request, Reply reply);
/// PUT /v1/coordinate/update: sets one of a node.
void coordinate_update(Request& request, Reply reply);
/// @}

/// \name Events (.../api-docs/event)
/// @{
/// PUT /v1/event/fire/:name: fires an event with the body as its payload.
void event_fire(Request& request, Reply reply);
/// GET /v1/event/list: the latest events that were meant for this node.
void event_list(Request& request, Reply reply);
/// @}

/// \name What the web interface asks (Consul's documentation does not name it)
/// @{
/// GET /v1/internal/ui/nodes: all nodes, each with its services and checks.
void ui_nodes(Request& request, Reply reply);
/// GET /v1/internal/ui/node/:node: one of them.
void ui_node(Request& request, Reply reply);
/// GET /v1/internal/ui/services: all services, summed up over their instances.
void ui_services(Request& request, Reply reply);
/// GET /v1/internal/ui/catalog-overview: how many nodes, instances and checks are in which state.
void ui_catalog_overview(Request& request, Reply reply);
/// GET /v1/internal/ui/service-topology/:service: whom it speaks to through its proxies, and who to it.
void ui_service_topology(Request& request, Reply reply);
/// GET /v1/internal/ui/gateway-services-nodes/:gateway: the services bound to it; so far none.
void ui_gateway_services(Request& request, Reply reply);
/// GET /v1/internal/ui/gateway-intentions/:gateway: the intentions about these; so far none.
void ui_gateway_intentions(Request& request, Reply reply);
/// GET /v1/internal/ui/exported-services: what a peer is shown; so far nothing.
void ui_exported_services(Request& request, Reply reply);
/// GET /v1/internal/ui/metrics-proxy/: there is none.
void ui_metrics_proxy(Request& request, Reply reply);
/// GET /v1/internal/ui/live: an answer without an end, see live::Streams. Each `watch` is "number topic
/// version argument", where a version of "-" stands for none.
void ui_live(Request& request, Reply reply);
/// GET /v1/internal/ui/live/:stream: what that answer is to show from now on; `turn` counts these calls.
void ui_live_change(Request& request, Reply reply);
/// @}

/// \name Status (.../api-docs/status)
/// @{
/// GET /v1/status/leader: the leader's address, or an empty string.
void status_leader(Request& request, Reply reply);
/// GET /v1/status/peers: the servers' addresses.
void status_peers(Request& request, Reply reply);
/// @}

/// \name Keys of gossip (.../api-docs/operator/keyring)
/// @{
/// /v1/operator/keyring: lists (GET), installs (POST), uses (PUT) or removes (DELETE) a key at all members.
void operator_keyring(Request& request, Reply reply);
/// @}

/// \name Raft (.../api-docs/operator/raft)
/// @{
/// GET /v1/operator/raft/configuration: the servers that agree with each other.
void raft_configuration(Request& request, Reply reply);
/// DELETE /v1/operator/raft/peer: removes one of them by its `id` or `address`.
void raft_remove_peer(Request& request, Reply reply);
/// POST /v1/operator/raft/transfer-leader: lets another server lead, that of `id` if there is one.
void raft_transfer_leader(Request& request, Reply reply);
/// @}

/// \name Autopilot (.../api-docs/operator/autopilot)
/// @{
/// GET, PUT /v1/operator/autopilot/configuration: how the servers are looked after; `cas` compares its index.
void autopilot_configuration(Request& request, Reply reply);
/// GET /v1/operator/autopilot/health: the servers, and whether each is well.
void autopilot_health(Request& request, Reply reply);
/// GET /v1/operator/autopilot/state: the same, by ID, with what each is to the others.
void autopilot_state(Request& request, Reply reply);
/// @}

/// \name Usage (.../api-docs/operator/usage)
/// @{
/// GET /v1/operator/usage: how many instances there are, by kind.
void operator_usage(Request& request, Reply reply);
/// @}

/// \name Federation through mesh gateways (Consul's documentation does not name it)
/// @{
/// GET /v1/internal/federation-states: what all datacenters say of their gateways.
void federation_states(Request& request, Reply reply);
/// GET /v1/internal/federation-states/mesh-gateways: these gateways, by datacenter.
void federation_gateways(Request& request, Reply reply);
/// GET /v1/internal/federation-state/:datacenter: what one says.
void federation_state(Request& request, Reply reply);
/// @}

/// \name Other clusters (.../api-docs/peering)
/// @{
/// GET /v1/peerings: all that are known.
void peerings(Request& request, Reply reply);
/// GET, DELETE /v1/peering/:name: one of them.
void peering(Request& request, Reply reply);
/// POST /v1/peering/token: a text with which another cluster can come.
void peering_token(Request& request, Reply reply);
/// POST /v1/peering/establish: takes such a text of another cluster, and so far goes no further.
void peering_establish(Request& request, Reply reply);
/// @}

/// \name This agent (.../api-docs/agent)
/// @{
/// GET /v1/agent/self: who this agent is.
void agent_self(Request& request, Reply reply);
/// GET /v1/agent/members: the members of its gossip pool.
void agent_members(Request& request, Reply reply);
/// PUT /v1/agent/reload: reads the configuration anew.
void agent_reload(Request& request, Reply reply);
/// PUT /v1/agent/leave: leaves the pool and ends.
void agent_leave(Request& request, Reply reply);
/// PUT /v1/agent/join/:address: joins the pool of another agent.
void agent_join(Request& request, Reply reply);
/// PUT /v1/agent/force-leave/:node: takes a failed member for one that has left.
void agent_force_leave(Request& request, Reply reply);
/// GET /v1/agent/host: what the machine is.
void agent_host(Request& request, Reply reply);
/// GET /v1/agent/version: which version of Consul this agent speaks.
void agent_version(Request& request, Reply reply);
/// GET /v1/agent/metrics: what was measured in the last interval, or all so far for Prometheus.
void agent_metrics(Request& request, Reply reply);
/// GET /v1/agent/metrics/stream: the same for each interval to come.
void agent_metrics_stream(Request& request, Reply reply);
/// GET /v1/agent/monitor: the log from now on.
void agent_monitor(Request& request, Reply reply);
/// GET /v1/agent/services: its services, by id.
void agent_services(Request& request, Reply reply);
/// GET /v1/agent/service/:id: one of them; waits while it has the hash of `?hash`.
void agent_service(Request& request, Reply reply);
/// GET /v1/agent/checks: its checks, by id.
void agent_checks(Request& request, Reply reply);
/// PUT /v1/agent/service/register: adds or replaces a service.
void agent_service_register(Request& request, Reply reply);
/// PUT /v1/agent/service/deregister/:id: removes one with its checks.
void agent_service_deregister(Request& request, Reply reply);
/// PUT /v1/agent/check/register: adds a check.
void agent_check_register(Request& request, Reply reply);
/// PUT /v1/agent/check/deregister/:id: removes one.
void agent_check_deregister(Request& request, Reply reply);
/// PUT /v1/agent/service/maintenance/:id: takes one out of service, or lets it back.
void agent_service_maintenance(Request& request, Reply reply);
/// PUT /v1/agent/maintenance: the same for the node.
void agent_maintenance(Request& request, Reply reply);
/// GET /v1/agent/health/service/id/:id: its health, which the status tells as well (200, 429 or 503).
void agent_health_by_id(Request& request, Reply reply);
/// GET /v1/agent/health/service/name/:name: that of all services of a name; the status is that of the worst.
void agent_health_by_name(Request& request, Reply reply);
/// GET /v1/agent/check/:id/history: the latest changes of its state, and what happens next.
void agent_check_history(Request& request, Reply reply);
/// PUT /v1/agent/check/pass/:id: reports a TTL check as passing.
void agent_check_pass(Request& request, Reply reply);
/// PUT /v1/agent/check/warn/:id: reports it as warning.
void agent_check_warn(Request& request, Reply reply);
/// PUT /v1/agent/check/fail/:id: reports it as critical.
void agent_check_fail(Request& request, Reply reply);
/// PUT /v1/agent/check/update/:id: reports the state and output that the body names.
void agent_check_update(Request& request, Reply reply);
/// @}

/// \name Who may do what (.../api-docs/acl)
/// All answer 401 where there are no ACLs.
/// @{
/// PUT /v1/acl/bootstrap: the first token, which may do everything.
void acl_bootstrap(Request& request, Reply reply);
/// POST /v1/acl/login: a token for a proof that somebody else gave.
void acl_login(Request& request, Reply reply);
/// POST /v1/acl/logout: the end of the token that it is asked with.
void acl_logout(Request& request, Reply reply);
/// POST /v1/acl/oidc/auth-url
void acl_oidc_auth_url(Request& request, Reply reply);
/// POST /v1/acl/oidc/callback
void acl_oidc_callback(Request& request, Reply reply);
/// POST /v1/acl/learn?duration= (ours): by accessor ID, the rules that tokens have needed meanwhile.
void acl_learn(Request& request, Reply reply);
/// GET /v1/acl/replication: how a datacenter follows the one that leads all others.
void acl_replication(Request& request, Reply reply);
/// GET /v1/acl/tokens, policies, roles, auth-methods, binding-rules: all of a kind.
void acl_tokens(Request& request, Reply reply);
void acl_policies(Request& request, Reply reply);
void acl_roles(Request& request, Reply reply);
void acl_auth_methods(Request& request, Reply reply);
void acl_binding_rules(Request& request, Reply reply);
/// PUT /v1/acl/token, policy, role, auth-method, binding-rule: makes one.
void acl_token_create(Request& request, Reply reply);
void acl_policy_create(Request& request, Reply reply);
void acl_role_create(Request& request, Reply reply);
void acl_auth_method_create(Request& request, Reply reply);
void acl_binding_rule_create(Request& request, Reply reply);
/// GET, PUT, DELETE /v1/acl/token/:accessor and others: one of them. PUT /v1/acl/token/:accessor/clone.
void acl_token(Request& request, Reply reply);
void acl_policy(Request& request, Reply reply);
void acl_role(Request& request, Reply reply);
void acl_auth_method(Request& request, Reply reply);
void acl_binding_rule(Request& request, Reply reply);
/// GET /v1/acl/token/self: the token that it is asked with.
void acl_token_self(Request& request, Reply reply);
/// GET /v1/acl/policy/name/:name, role/name/:name.
void acl_policy_by_name(Request& request, Reply reply);
void acl_role_by_name(Request& request, Reply reply);
/// GET /v1/acl/templated-policies: the built-in templates, by name.
void acl_templated_policies(Request& request, Reply reply);
/// GET /v1/acl/templated-policy/name/:name
void acl_templated_policy(Request& request, Reply reply);
/// POST /v1/acl/templated-policy/preview/:name: the policy that a template yields for the body's variables.
void acl_templated_policy_preview(Request& request, Reply reply);
/// POST /v1/internal/acl/authorize: which of some things the caller may do.
void acl_authorize(Request& request, Reply reply);
/// PUT /v1/agent/token/:name: what the agent itself asks with.
void agent_token(Request& request, Reply reply);
/// @}

/// \name What is there only to say that it is not
/// @{
/// The profiler of Go's runtime.
void debug_pprof(Request& request, Reply reply);
/// @}

}  // namespace discovery::http::v1
