import type { TracedCall } from '../../../protocol/keyspan/pkcs11-trace.js';

/** Names a program as `keyspan pkcs11 trace` does. */
export const nameApplication = ({
  program,
  pid,
  application,
}: Pick<TracedCall, 'program' | 'pid' | 'application'>): string =>
  program === undefined ? `#${application}` : `${program}[${pid}]`;
