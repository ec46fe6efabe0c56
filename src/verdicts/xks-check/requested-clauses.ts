// The options that ask for a clause. If that clause is then skipped, the check cannot pass.
import type { ProxyPlan } from './plan.js';

export interface ClauseOption {
  readonly name: string;
  /** the part of the plan that the option sets */
  readonly field: keyof ProxyPlan;
  readonly clauses: readonly string[];
  /** what the proxy's policy must allow, if it can keep these clauses from being tested */
  readonly permission?: string;
}

const USE_OF_KEY =
  'GetKeyMetadata, Encrypt and Decrypt with that key, for the same callers as with --key, and ' +
  'for any kmsKeyArn';

const CLAUSE_OPTIONS: readonly ClauseOption[] = [
  { name: '--other-key', field: 'otherKey', clauses: ['other-key'], permission: USE_OF_KEY },
  {
    name: '--disabled-key',
    field: 'disabledKey',
    clauses: ['disabled-key'],
    permission: USE_OF_KEY,
  },
  {
    name: '--unusable-key',
    field: 'unusableKey',
    clauses: ['unusable-key'],
    permission: USE_OF_KEY,
  },
  {
    name: '--other-credential',
    field: 'otherAccess',
    clauses: ['two-credentials'],
    permission: 'that credential all that it allows --credential',
  },
  {
    name: '--verify',
    field: 'earlier',
    clauses: ['earlier-ciphertexts', 'earlier-ivs'],
    permission: 'Decrypt with each kmsKeyArn in that file',
  },
  {
    name: '--denied-principal',
    field: 'deniedPrincipal',
    clauses: ['authorization'],
    permission: 'Encrypt with --key for the caller of --principal',
  },
  { name: '--other-certificate', field: 'otherIdentity', clauses: ['client-name'] },
  { name: '--rate or --seconds', field: 'isLoadChosen', clauses: ['latency'] },
];

/** The given option that asks for a clause, if there is one. */
export const findRequestingOption = (plan: ProxyPlan, id: string): ClauseOption | undefined =>
  CLAUSE_OPTIONS.find(({ field, clauses }) => plan[field] && clauses.includes(id));
