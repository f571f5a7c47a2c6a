// The API's records, as far as they are shown.

export interface Check {
  Node: string;
  CheckID: string;
  Name: string;
  Status: string;
  Notes: string;
  Output: string;
  ServiceID: string;
  ServiceName: string;
  Type: string;
  Interval: string;
  Timeout: string;
}

export interface Upstream {
  DestinationName: string;
  DestinationPeer?: string;
  Datacenter?: string;
  LocalBindPort?: number;
  LocalBindSocketPath?: string;
  CentrallyConfigured?: boolean;
}

export interface EnvoyExtension {
  Name: string;
  Required?: boolean;
  Arguments?: Record<string, unknown> | null;
}

export interface Proxy {
  DestinationServiceName?: string;
  DestinationServiceID?: string;
  Mode?: string;
  Upstreams?: Upstream[];
  EnvoyExtensions?: EnvoyExtension[];
  Expose?: { Paths?: { Path: string; ListenerPort: number }[] };
}

export interface Service {
  Kind?: string;
  ID: string;
  Service: string;
  Tags: string[] | null;
  Address: string;
  Port?: number;
  SocketPath?: string;
  Meta: Record<string, string> | null;
  Weights: { Passing: number; Warning: number };
  TaggedAddresses?: Record<string, { Address: string; Port: number }>;
  Proxy?: Proxy;
  Connect?: { Native?: boolean };
  CreateIndex: number;
}

export interface Node {
  ID: string;
  Node: string;
  Address: string;
  Datacenter: string;
  Meta: Record<string, string> | null;
}

export interface Instance {
  Node: Node;
  Service: Service;
  Protected?: boolean;
  Checks: Check[];
  Since: Record<string, number>;
  FlappingUntil: Record<string, number>;
}

export interface NodeDetail {
  Node: Node;
  Services: Service[];
  Checks: Check[];
  Since: Record<string, number>;
  FlappingUntil: Record<string, number>;
}

export interface Member {
  Name: string;
  Addr: string;
  Status: number;
  Tags: Record<string, string>;
}

export function pairs(meta: Record<string, string> | null) {
  return Object.entries(meta ?? {}).map(([name, value]) => `${name}=${value}`);
}
