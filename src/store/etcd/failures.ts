import { status, type ServiceError } from '@grpc/grpc-js';
import { KeyspanError } from '../../core/errors.js';

/** An attempt that another attempt may repair. */
export class TransientFailure extends Error {
  override readonly name = 'TransientFailure';
  /** false if etcd certainly did not process the request */
  readonly mayHaveApplied: boolean;

  constructor(message: string, { mayHaveApplied }: { readonly mayHaveApplied: boolean }) {
    super(message);
    this.mayHaveApplied = mayHaveApplied;
  }
}

const FULL =
  'etcd has used up its space quota and refuses changes. Compact and defragment it, then run ' +
  '`etcdctl alarm disarm`.';

/** etcd refuses these before it proposes the request to its members. */
const NOT_PROPOSED = /etcdserver: (?:no leader|too many requests)/;
/** etcd's users or roles changed while the request was under way. */
const OLD_AUTH = 'revision of auth store is old';
const REFUSED_ACCESS = /etcdserver: (?:permission denied|user name is empty|invalid auth token)/;

/** Translates the error of a call. What is not known to be final counts as transient. */
export function translateFailure(error: ServiceError, endpoint: string): Error {
  const { code, details } = error;
  const said = `${endpoint}: ${details}`;
  if (details.includes('database space exceeded')) return new KeyspanError('StoreFull', FULL);
  if (details.includes('requested lease not found')) return new KeyspanError('StoreSessionLost');
  if (details.includes('has been compacted')) return new KeyspanError('StoreCompacted');
  if (/too large|too many operations|larger than max/.test(details)) {
    return new KeyspanError('StoreTooLarge', `The change is too large for etcd (${said}).`);
  }
  if (details.includes(OLD_AUTH)) return new TransientFailure(said, { mayHaveApplied: true });
  if (REFUSED_ACCESS.test(details) || code === status.PERMISSION_DENIED) {
    const advice = "The client certificate's common name must be a user who may write /keyspan/.";
    return new KeyspanError('StoreFailed', `etcd refuses access (${said}). ${advice}`);
  }
  if (code === status.INVALID_ARGUMENT || code === status.OUT_OF_RANGE) {
    return new KeyspanError('StoreFailed', `etcd refuses a request (${said}).`);
  }
  const reason = code === status.DEADLINE_EXCEEDED ? 'no answer' : explainConnection(details);
  const mayHaveApplied = !NOT_PROPOSED.test(details);
  return new TransientFailure(`${endpoint}: ${reason}`, { mayHaveApplied });
}

const NOT_CONNECTED =
  /^No connection established\. Last error: (?:Error: )?([^]*?)\. Resolution note/;

const CONNECTION_PROBLEMS: readonly (readonly [RegExp, string])[] = [
  [
    /alert.*(?:certificate|unknown ca)/,
    'it wants a client certificate that it trusts; check cert and key in the URL',
  ],
  [
    /unable to verify|self.signed|issuer/,
    'its certificate is not trusted; check cacert in the URL',
  ],
  [/^Failed to connect/, 'it closed the connection; if it uses TLS, the URL needs etcds://'],
];

/** gRPC wraps the reason for a failed connection in text of its own, and OpenSSL's is cryptic. */
function explainConnection(details: string): string {
  const cause = NOT_CONNECTED.exec(details)?.[1];
  if (cause === undefined) return details;
  return CONNECTION_PROBLEMS.find(([pattern]) => pattern.test(cause))?.[1] ?? cause;
}
