import type { CommitPart } from './commit.js';

/** The data needed to rebuild the response to a request: a few names and numbers, never secrets. */
export type CompletionResult = Readonly<Record<string, string | number>>;

/** Identifies a request across retries. */
export interface RequestIdentity {
  /** the caller's ARN, followed by the HSM user if the request uses an HSM session */
  readonly principal: string;
  readonly token: string;
  /** the content of the request, with its fields sorted */
  readonly request: string;
}

/**
 * Makes a request idempotent: the commit that performs the request also records that it was
 * performed. A client that got no response can resend the request, even to a restarted daemon, and
 * gets the response without the work being repeated.
 */
export interface Completion {
  /**
   * The recorded result, if the request was already performed.
   * @throws KeyspanError ValidationException when the token belongs to another request
   */
  readonly result: CompletionResult | undefined;
  /**
   * Returns the part that records the request, to be added to the commit that performs it.
   * @throws KeyspanError VaultBusy if the same request has only just been performed; a retry gets
   * its response
   */
  part(result: CompletionResult): CommitPart;
}

const NOTHING: CommitPart = { compares: [], writes: [] };

/**
 * Returns the commit part that records a call's request, or an empty part if the call has no
 * idempotency token.
 */
export const completionPart = (
  { completion }: { readonly completion?: Completion | undefined },
  result: CompletionResult = {},
): CommitPart => completion?.part(result) ?? NOTHING;
