import { isCondition } from '../../../auth/policies/denials/denial-reasons.js';
import type { AccessRequest } from '../../../auth/policies/evaluate.js';
import { explain } from '../../../auth/policies/explain.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import type { PatternMatch, Statement } from '../../../auth/policies/statement.js';
import { hasWildcard, matchesPattern, readPattern } from '../../../auth/policies/wildcard.js';
import type { HeldPermission } from '../../../protocol/keyspan/role-actions.js';

const listEntries = ({ texts, negated }: PatternMatch): readonly string[] =>
  negated ? [`* except ${texts.join(', ')}`] : texts;

const covers = (entry: string, action: string): boolean =>
  matchesPattern(readPattern(entry.toLowerCase()), action.toLowerCase());

/** Keyspan serves every action of these services. */
const COMPLETE = /^(?:kms|cloudhsm):/i;

function judgeEntry(entry: string, served: readonly string[]): HeldPermission['served'] {
  const pattern = readPattern(entry.toLowerCase());
  if (!served.some((one) => matchesPattern(pattern, one.toLowerCase()))) return 'none';
  return hasWildcard(entry) && !COMPLETE.test(entry) ? 'some' : 'all';
}

/** Finds out which parts of a role's policies its requests use. */
export class HeldPermissions {
  readonly #policies: readonly PolicyDocument[];
  readonly #statements: readonly { statement: Statement; used: Set<string> }[];

  constructor(policies: readonly PolicyDocument[]) {
    this.#policies = policies;
    this.#statements = policies
      .flatMap(({ statements }) => statements)
      .map((statement) => ({ statement, used: new Set() }));
  }

  note(request: AccessRequest, { ignoresConditions = false } = {}): void {
    const { policies } = explain(request, { identity: this.#policies });
    for (const [at, { parts }] of policies.flatMap(({ statements }) => statements).entries()) {
      const relevant = ignoresConditions ? parts.filter((part) => !isCondition(part)) : parts;
      if (relevant.every(({ matched }) => matched)) this.#statements[at]?.used.add(request.action);
    }
  }

  /** @param served the permissions whose use Keyspan can see */
  list(served: readonly string[] = []): HeldPermission[] {
    return this.#statements
      .filter(({ statement }) => statement.effect === 'Allow')
      .flatMap(({ statement: { actions, resources }, used }) =>
        listEntries(actions).map((action) => ({
          action,
          resources: listEntries(resources),
          usedFor: [...used].filter((one) => actions.negated || covers(action, one)),
          served: actions.negated ? 'some' : judgeEntry(action, served),
        })),
      );
  }
}
