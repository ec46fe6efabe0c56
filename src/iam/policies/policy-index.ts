import { LIMITS } from '../../core/limits.js';
import { matchesElement, type Statement } from './statement.js';

/** The statements of one effect that can apply to an action. */
class Candidates {
  /** statements that name principals, by ARN; accounts by their root's ARN */
  readonly #byName = new Map<string, Statement[]>();
  /** statements for everyone, or with NotPrincipal */
  readonly #others: Statement[] = [];
  /** `#others` filtered by resource, cached */
  readonly #byResource = new Map<string, readonly Statement[]>();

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
    for (const statement of this.#forResource(resource)) if (!visit(statement)) return;
  }

  #forResource(resource: string): readonly Statement[] {
    const known = this.#byResource.get(resource);
    if (known) return known;
    const found = this.#others.filter(
      ({ resources }) => resources.hasVariables || matchesElement(resources, resource, noVariables),
    );
    if (this.#byResource.size >= LIMITS.policy_resources_max) this.#byResource.clear();
    this.#byResource.set(resource, found.length > 0 ? found : NONE);
    return found;
  }
}

const NONE: readonly Statement[] = [];

function listPrincipalArns({ principals }: Statement): readonly string[] | undefined {
  if (!principals || principals.negated || principals.everyone) return undefined;
  return [...new Set([...principals.arns, ...principals.pathless, ...principals.roots])];
}

/** The statements that can apply to an action, by effect. */
export interface Selection {
  readonly Allow: Candidates;
  readonly Deny: Candidates;
}

/** Finds a policy's statements by action, cached per action. */
export class PolicyIndex {
  readonly #statements: readonly Statement[];
  readonly #selections = new Map<string, Selection>();

  constructor(statements: readonly Statement[]) {
    this.#statements = statements;
  }

  /** @param action in lower case */
  of(action: string): Selection {
    const known = this.#selections.get(action);
    if (known) return known;
    const matching = this.#statements.filter(({ actions }) =>
      matchesElement(actions, action, noVariables),
    );
    const of = (effect: Statement['effect']): Candidates =>
      new Candidates(matching.filter((statement) => statement.effect === effect));
    const selection = { Allow: of('Allow'), Deny: of('Deny') };
    if (this.#selections.size >= LIMITS.policy_actions_max) this.#selections.clear();
    this.#selections.set(action, selection);
    return selection;
  }
}

/** A context without values: statements with variables are not filtered here. */
const noVariables = (): { get(): undefined } => NO_VARIABLES;
const NO_VARIABLES = { get: () => undefined };
