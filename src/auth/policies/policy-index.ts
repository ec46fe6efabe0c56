import { LIMITS } from '../../core/limits.js';
import { Memo } from '../../core/memo.js';
import { matchesElement, type Statement } from './statement.js';

/** The statements of one effect that can apply to an action. */
class Candidates {
  /** statements that name principals, by ARN; accounts by their root's ARN */
  readonly #byName = new Map<string, Statement[]>();
  /** statements for everyone or for canonical users, or with NotPrincipal */
  readonly #others: Statement[] = [];
  /** `#others` filtered by resource, cached */
  readonly #byResource = new Memo(
    (resource) =>
      this.#others.filter(
        ({ resources }) =>
          resources.hasVariables || matchesElement(resources, resource, noVariables),
      ),
    LIMITS.policy_resources_max,
  );

  constructor(statements: readonly Statement[]) {
    for (const statement of statements) {
      const names = listPrincipalArns(statement);
      if (!names) this.#others.push(statement);
      for (const name of names ?? []) {
        const known = this.#byName.get(name);
        if (known) known.push(statement);
        else this.#byName.set(name, [statement]);
      }
    }
  }

  /**
   * Visits the statements that may match one of the names and the resource, some of them possibly
   * twice.
   * @param visit returns false to stop
   */
  each(names: readonly string[], resource: string, visit: (one: Statement) => boolean): void {
    if (this.#byName.size > 0) {
      for (const name of names) {
        for (const statement of this.#byName.get(name) ?? NONE) if (!visit(statement)) return;
      }
    }
    if (this.#others.length === 0) return;
    for (const statement of this.#byResource.get(resource)) if (!visit(statement)) return;
  }
}

const NONE: readonly Statement[] = [];

function listPrincipalArns({ principals }: Statement): readonly string[] | undefined {
  if (!principals || principals.negated || principals.everyone) return undefined;
  if (principals.canonicalIds) return undefined;
  const { arns, pathless, roots, services = [] } = principals;
  return [...new Set([...arns, ...pathless, ...roots, ...services])];
}

/** The statements that can apply to an action, by effect. */
export interface Selection {
  readonly Allow: Candidates;
  readonly Deny: Candidates;
}

/** A policy's statements by action, which must be in lower case. */
export type PolicyIndex = Memo<Selection>;

export const indexStatements = (statements: readonly Statement[]): PolicyIndex =>
  new Memo((action) => {
    const matching = statements.filter(({ actions }) =>
      matchesElement(actions, action, noVariables),
    );
    const select = (effect: Statement['effect']): Candidates =>
      new Candidates(matching.filter((statement) => statement.effect === effect));
    return { Allow: select('Allow'), Deny: select('Deny') };
  }, LIMITS.policy_actions_max);

/** A context without values: statements with variables are not filtered here. */
const noVariables = (): { get(): undefined } => NO_VARIABLES;
const NO_VARIABLES = { get: () => undefined };
