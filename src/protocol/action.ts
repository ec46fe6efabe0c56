// Declares an action of the operator's socket, of HSM users or of the console. The commands and the
// pages share the declaration, so its handler is elsewhere, and the type check demands one.
import type { Infer, JsonRequest, Schema } from './schema.js';

/** The type of a result. Results are not validated, so it exists only for the compiler. */
interface Returns<Result> {
  readonly type?: Result;
}

export const returns = <Result = Record<string, never>>(): Returns<Result> => ({});

interface Traits {
  /**
   * whether the console's pages may call it: to read, or from a button, which the audit log records
   * with the page's address
   */
  readonly console?: 'read' | 'button';
  /** for HSM users: it names a cluster, so it needs no login */
  readonly namesCluster?: true;
  /** it changes nothing, so an HSM user can repeat it */
  readonly isReadOnly?: true;
  /** for HSM users: it creates a key */
  readonly createsKey?: true;
}

export interface Action<Request = Schema<unknown>, Result = unknown> extends Traits {
  readonly request: Request;
  readonly result: Returns<Result>;
}

export const action = <Request extends Schema<unknown>, Result, const T extends Traits = {}>(
  request: Request,
  result: Returns<Result>,
  traits?: T,
): Action<Request, Result> & T => ({ request, result, ...(traits as T) });

/** What a handler gets. */
export type Params<A extends Action> = Infer<A['request']>;
/** What a caller sends in JSON. */
export type JsonParams<A extends Action> = JsonRequest<A['request']>;
/** The result of each action in a table. */
export type Results<Table> = {
  -readonly [Name in keyof Table]: Table[Name] extends Action<unknown, infer R> ? R : never;
};
