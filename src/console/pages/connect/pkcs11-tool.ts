import type { Connection } from '../../../protocol/console/application-views.js';
import { sh } from '../../../core/text/shell-words.js';

/** The beginning of a `pkcs11-tool` command that reaches this daemon. */
export function pkcs11Tool({ socket, module }: Connection): string {
  // `keyspan env` compiles a missing module, and names it in this variable
  const path = module === undefined ? '"$KEYSPAN_PKCS11_MODULE"' : sh`${module}`;
  return sh`KEYSPAN_PKCS11_SOCKET=${socket} pkcs11-tool --module ` + path;
}
