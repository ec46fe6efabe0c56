import { decodeCborItem } from '../../core/cbor/decode.js';
import { encodeCborItem } from '../../core/cbor/encode.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { newSecretAccessKey, newSessionKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import {
  accept,
  bytes,
  list,
  number,
  object,
  oneOf,
  optional,
  text,
  tuple,
  type Infer,
} from '../../protocol/schema.js';
import type { Sealer } from '../../store/sealed.js';
import type { AccessKey } from './credentials.js';
import { readPrincipal, type Principal, type PrincipalSession } from '../principal.js';

/** Temporary credentials as clients use them. */
export interface SessionCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
  /** real time in milliseconds since 1970 */
  readonly expiresAtMs: number;
}

/** version 1 had no transitive tags and no source identity */
const VERSIONS = [1, 2] as const;
const VERSION = 2;
const name = text({ max: 2_048 });
const tagKey = text({ max: 128 });
/**
 * The content of a session token before encryption. It holds the whole session, so that nothing has
 * to be stored.
 */
const contentSchema = object({
  v: oneOf(...VERSIONS),
  principal: name,
  of: name,
  secret: bytes({ min: 1, max: 128 }),
  /** real time in milliseconds since 1970 */
  issuedAtMs: number,
  expiresAtMs: number,
  policies: list(text({ max: LIMITS.session_content_max_bytes }), { max: 1 }),
  policyArns: list(name, { max: LIMITS.iam_attached_policies_max }),
  tags: list(tuple(name, text({ min: 0, max: 1_024 })), { max: LIMITS.iam_tags_max }),
  transitive: optional(list(tagKey, { max: LIMITS.iam_tags_max })),
  sourceIdentity: optional(name),
  /** only if the caller has asked for a larger token */
  padding: optional(bytes({ min: 0, max: LIMITS.session_content_max_bytes })),
});
type Content = Infer<typeof contentSchema>;

type SessionPrincipal = Principal & { readonly session: PrincipalSession };

interface KnownSession {
  readonly token: string;
  readonly expiresAtMs: number;
  readonly key: AccessKey & { readonly principal: SessionPrincipal };
}

export interface SessionsOptions {
  readonly sealer: Sealer;
  /** real time in milliseconds since 1970 */
  readonly real: () => number;
  /** returns the current id of a principal, if it exists */
  readonly findId: (principal: Principal) => string | undefined;
}

/**
 * Temporary credentials. Tokens are encrypted with a key of the installation and are not stored.
 */
export class Sessions {
  readonly #options: SessionsOptions;
  /** a cache of decrypted tokens, by access key id */
  readonly #known = new BoundedMap<KnownSession>(LIMITS.session_cache_max);
  /** the latest session that this daemon has seen, by role session ARN */
  readonly #latest = new BoundedMap<
    Pick<KnownSession, 'expiresAtMs'> & { principal: SessionPrincipal }
  >(LIMITS.session_cache_max);

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  /** @throws PackedPolicyTooLarge when the policies and tags do not fit into a token */
  issue(options: {
    principal: Principal;
    session: Omit<PrincipalSession, 'issuedAtMs'>;
    durationSeconds: number;
    minimumTokenBytes?: number | undefined;
  }): SessionCredentials {
    const { principal, session, durationSeconds, minimumTokenBytes = 0 } = options;
    const issuedAtMs = this.#options.real();
    const accessKeyId = newSessionKeyId();
    const secretAccessKey = newSecretAccessKey();
    const expiresAtMs = issuedAtMs + durationSeconds * 1_000;
    const content: Content = {
      v: VERSION,
      principal: principal.arn,
      of: session.of,
      secret: Buffer.from(secretAccessKey, 'utf8'),
      issuedAtMs,
      expiresAtMs,
      policies: session.policies,
      policyArns: session.policyArns,
      tags: [...session.tags],
      ...(session.transitive && { transitive: session.transitive }),
      ...(session.sourceIdentity !== undefined && { sourceIdentity: session.sourceIdentity }),
    };
    const sessionToken = this.#seal(accessKeyId, content, minimumTokenBytes);
    this.#note({ ...principal, session: { ...session, issuedAtMs } }, expiresAtMs);
    return { accessKeyId, secretAccessKey, sessionToken, expiresAtMs };
  }

  /**
   * Finds the access key of a session, if the token matches it.
   * @throws ExpiredTokenException
   */
  find(id: string, token: string): AccessKey | undefined {
    const known = this.#known.get(id);
    const session = known?.token === token ? known : this.#open(id, token);
    if (!session) return undefined;
    const { key, expiresAtMs } = session;
    if (this.#options.real() >= expiresAtMs) {
      this.#known.delete(id);
      const message = 'The security token included in the request is expired';
      throw new KeyspanError('ExpiredTokenException', message);
    }
    // a deleted principal's sessions stay invalid, even if a new principal has the same name
    return this.#options.findId(key.principal) === key.principal.session.of ? key : undefined;
  }

  /**
   * Returns the principal as it would appear in a real request, for policy explanations made
   * without credentials. A role session gets its session policies if this daemon has seen it;
   * otherwise it is treated as a new session.
   */
  asCaller(principal: Principal): Principal {
    if (principal.type !== 'AssumedRole' && principal.type !== 'Role') return principal;
    const now = this.#options.real();
    const of = this.#options.findId(principal) ?? '';
    const known = this.#latest.get(principal.arn);
    if (known && known.expiresAtMs > now && known.principal.session.of === of) {
      return known.principal;
    }
    return this.withNewSession(principal);
  }

  /** Gives a role a session that has no policies or tags of its own. */
  withNewSession(principal: Principal): Principal {
    const of = this.#options.findId(principal) ?? '';
    const session = { of, policies: [], policyArns: [], tags: new Map<string, string>() };
    return { ...principal, session: { ...session, issuedAtMs: this.#options.real() } };
  }

  #open(id: string, token: string): KnownSession | undefined {
    const content = this.#unseal(id, token);
    const principal = content && readPrincipal(content.principal);
    if (!content || !principal) return undefined;
    const { of, policies, policyArns, issuedAtMs, expiresAtMs, secret } = content;
    const { transitive, sourceIdentity } = content;
    const tags = new Map(content.tags);
    const settled = { of, policies, policyArns, issuedAtMs, tags };
    const session: PrincipalSession = { ...settled, transitive, sourceIdentity };
    const key = { id, secret, principal: { ...principal, session } };
    const opened = { token, expiresAtMs, key };
    this.#known.set(id, opened);
    this.#note(key.principal, expiresAtMs);
    return opened;
  }

  #note(principal: SessionPrincipal, expiresAtMs: number): void {
    const { type, arn, session } = principal;
    const known = this.#latest.get(arn);
    const isOlder = known && known.principal.session.issuedAtMs > session.issuedAtMs;
    if (type !== 'AssumedRole' || isOlder) return;
    this.#latest.set(arn, { principal, expiresAtMs });
  }

  #seal(id: string, content: Content, minimumBytes: number): string {
    const seal = (plain: Uint8Array): Buffer =>
      Buffer.from(this.#options.sealer.seal(plain, sealedAs(id)));
    const plain = encodeCborItem(content);
    if (plain.length > LIMITS.session_content_max_bytes)
      throw new KeyspanError('PackedPolicyTooLarge');
    const sealed = seal(plain);
    // base64 has four characters for three bytes
    const missing = 3 * Math.ceil(minimumBytes / 4) - sealed.length;
    if (missing <= 0) return sealed.toString('base64');
    const pad = (length: number): Uint8Array =>
      encodeCborItem({ ...content, padding: new Uint8Array(length) });
    const excess = pad(missing).length - plain.length - missing;
    return seal(pad(Math.max(0, missing - excess))).toString('base64');
  }

  #unseal(id: string, token: string): Content | undefined {
    const sealed = Buffer.from(token, 'base64');
    // the base64 decoder ignores invalid characters, but a token must have exactly one valid
    // encoding
    if (sealed.toString('base64') !== token) return undefined;
    try {
      const plain = this.#options.sealer.open(sealed, sealedAs(id));
      return accept(contentSchema, decodeCborItem(plain));
    } catch (error) {
      if (isKeyspanError(error, 'StoreCorrupt')) return undefined;
      throw error;
    }
  }
}

const sealedAs = (accessKeyId: string): string => `session/${accessKeyId}`;
