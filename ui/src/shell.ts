// Builds the shell commands that pages offer for copying.

import { apiPath } from "./api";

/** One word for a POSIX shell, whatever `text` contains. */
export function quote(text: string) {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replace(/'/g, "'\\''")}'`;
}

/** The quoted URL of an API path in the datacenter that is shown. */
export function quotedUrl(path: string) {
  return quote(location.origin + apiPath(path));
}

/** Whether dig would take `name` as a DNS name, and not as an option, server or escape. */
export function isDnsLabel(name: string) {
  return /^\w[\w-]{0,62}$/.test(name);
}
