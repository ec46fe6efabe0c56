import type { ConnectionSettings } from '../../xks/https-connection.js';
import { XksFailure } from '../../xks/failure.js';
import type { ProxyAccess } from '../../xks/signed-request.js';
import type { Clause } from './clause.js';
import { KEY_CLAUSES } from './key-clauses.js';
import { Probe, Violation, type Exchange } from './probe.js';
import { SERVICE_CLAUSES } from './service-clauses.js';

/** The result of checking one clause. */
export interface Finding {
  readonly rule: string;
  readonly passed: boolean;
  /** why it failed */
  readonly reason?: string;
  /** the clause's last request; if the clause failed, it shows what the proxy did wrong */
  readonly exchange: Exchange | undefined;
}

/**
 * Checks a proxy clause by clause.
 * @param keyId an external key that the checks may use
 */
export async function* examine(
  access: ProxyAccess,
  keyId: string,
  settings: ConnectionSettings,
): AsyncGenerator<Finding> {
  using probe = new Probe(access, keyId, settings);
  for (const clause of [...SERVICE_CLAUSES, ...KEY_CLAUSES]) yield await checkClause(clause, probe);
}

async function checkClause({ rule, check }: Clause, probe: Probe): Promise<Finding> {
  probe.last = undefined;
  try {
    await check(probe);
    return { rule, passed: true, exchange: probe.last };
  } catch (error) {
    if (!(error instanceof Violation || error instanceof XksFailure)) throw error;
    return { rule, passed: false, reason: error.message, exchange: probe.last };
  }
}
