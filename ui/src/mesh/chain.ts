// The compiled discovery chain of a service, and its parts in words.

export interface FieldMatch {
  Name: string;
  Invert?: boolean;
  [operator: string]: string | boolean | undefined;
}

export interface HttpMatch {
  PathExact?: string;
  PathPrefix?: string;
  PathRegex?: string;
  Methods?: string[];
  Header?: FieldMatch[];
  QueryParam?: FieldMatch[];
}

export interface Target {
  Service: string;
  ServiceSubset?: string;
  Datacenter?: string;
  Peer?: string;
  Subset?: { Filter?: string; OnlyPassing?: boolean };
}

export interface ChainNode {
  Routes?: { Definition: { Match?: { HTTP?: HttpMatch } }; NextNode: string }[];
  Splits?: { Weight?: number; NextNode: string }[];
  Resolver?: { Target: string; ConnectTimeout?: string; Failover?: { Targets: string[] } };
}

export interface Chain {
  Protocol: string;
  Default?: boolean;
  StartNode: string;
  Nodes: Record<string, ChainNode>;
  Targets: Record<string, Target>;
}

function describeField({ Name, Invert, ...operators }: FieldMatch) {
  const tests = Object.entries(operators).map(([operator, value]) => operator.toLowerCase() + (value === true ? "" : ` "${value}"`));
  return `${Name} ${Invert ? "not " : ""}${tests.join(" ")}`;
}

export function describeMatch({ PathExact, PathPrefix, PathRegex, Methods, Header, QueryParam }: HttpMatch = {}) {
  const request = [Methods?.join("|"), PathExact, PathPrefix && PathPrefix + "*", PathRegex && "~ " + PathRegex].filter(Boolean).join(" ");
  const fields = [...(Header ?? []).map((field) => "header " + describeField(field)), ...(QueryParam ?? []).map((field) => "query " + describeField(field))];
  return [request, ...fields].filter(Boolean).join(", ") || "any request";
}

export function describeTarget({ Service, ServiceSubset, Datacenter, Peer }: Target) {
  return `${Service}${ServiceSubset ? ` (${ServiceSubset})` : ""} ${Peer ? "at peer " + Peer : "in " + Datacenter}`;
}

/** Where a route or split leads. */
export function describeNode(chain: Chain, key: string) {
  const { Resolver } = chain.Nodes[key];
  return Resolver ? describeTarget(chain.Targets[Resolver.Target]) : "weighted split";
}
