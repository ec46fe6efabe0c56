import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AccessKeys } from '../../auth/callers/credentials.js';
import type { RequestOrigin } from '../../auth/request-origin.js';
import type {
  InjectedError,
  KmsArguments,
  ListRequest,
} from '../../core/faults/application-faults.js';
import type { RequestHead } from './request-head.js';
import type { AwsAnswer, Failure } from './response.js';

/** A request as it was received. Nothing in it has been verified. */
export interface Received {
  readonly requestId: string;
  readonly head: RequestHead;
  /** empty if it is streamed, too large or unread */
  readonly body: Uint8Array;
}

export interface Exchange extends Received {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly origin: RequestOrigin;
}

export type Intercept = (request: ListRequest) => Promise<object>;

/** What the pipeline needs to know about one of AWS's protocols. */
export interface Codec<Verified extends object = object, Failed extends Failure = Failure> {
  /**
   * Verifies the signature, and only then reveals what else is wrong with the request.
   * @param nowMs real time in milliseconds since 1970
   */
  verify(exchange: Exchange, keys: AccessKeys, nowMs: number): Verified;
  /**
   * Passes the request to its service, which authorizes, runs and audits it.
   * @param intercept stands between the two. Only the protocols of KMS and CloudHSM use it
   */
  perform(request: Verified, intercept?: Intercept): Promise<AwsAnswer>;
  /** Lets the service audit a request that a fault has failed, without running it. */
  auditFault(request: Verified, error: InjectedError): Promise<void> | void;
  /** What a refused request asked for, or undefined if it names no known service. */
  readAction(received: Received): { service: string; action: string } | undefined;
  /** Lets a drill find the key of a request. Only the protocols of KMS have it. */
  readArguments?(request: Verified): KmsArguments;
  /** Returns the error that the caller sees. An internal error becomes its cause. */
  toPublicError(error: unknown): Failed;
  /** The code that the caller gets for an error, if the protocol renames it. */
  nameError?(code: string, received: Received): string;
  encodeError(error: Failed, received: Received): AwsAnswer;
}
