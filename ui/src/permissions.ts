// Asks the servers what the current token may do. Questions from one render share a request.

import { call } from "./api";
import { localDatacenter } from "./place";

const page = document.documentElement.dataset;
export const aclEnabled = Boolean(page.acl);
export const defaultDeny = page.acl === "deny";
export const defaultIntention = page.intentions === "allow" ? "allow" : "deny";

export type Permission = [resource: string, access: "read" | "write" | "write-prefix", name?: string];

const MAX_BATCH = 64; // the endpoint's limit

let open: { questions: Permission[]; answers: Promise<{ Allow: boolean }[]> } | null = null;

async function send(questions: Permission[]) {
  await new Promise((resolve) => setTimeout(resolve));
  if (open?.questions === questions) open = null;
  const body = JSON.stringify(questions.map(([Resource, Access, Segment]) => ({ Resource, Access, Segment })));
  // The endpoint is not forwarded to other datacenters.
  return (await call("POST", "internal/acl/authorize?dc=" + localDatacenter, body)).json();
}

export async function authorize(permission: Permission) {
  if (!open || open.questions.length === MAX_BATCH) {
    const questions: Permission[] = [];
    open = { questions, answers: send(questions) };
  }
  const position = open.questions.push(permission) - 1;
  return { value: (await open.answers)[position].Allow };
}
