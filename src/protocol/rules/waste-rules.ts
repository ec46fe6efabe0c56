// Habits that AWS accepts, but that are slow, costly or fatal under load.
import type { Rule } from './rule.js';

interface WasteRule extends Pick<Rule, 'problem' | 'reason' | 'advice'> {
  /** follows the program's name in a note's subject. Baselines contain it, so it must not change */
  readonly habit: string;
  /** replaces `advice` for a Java program */
  readonly javaAdvice?: string;
}

const SLOW_LOGINS =
  'If your hsm2m.medium HSMs date from before 20 December 2025, ' +
  "reset the user's password to get AWS's faster logins.";

const RULES = {
  'repeated-search': {
    habit: 'repeats a search',
    problem: 'The program repeats the same search before its operations',
    reason: 'a search for a key asks every HSM of a cluster, so more HSMs do not make it faster',
    advice:
      'Search once after logging in, and keep the handle. ' +
      'Search again after a new login, or if the handle is refused as invalid. ' +
      'To see the labels, let your script start keyspan pkcs11 trace in the background.',
    javaAdvice:
      'Get the key from the KeyStore once, and keep the Key object. ' +
      'For TLS, the key manager SunX509 reads all keys once, but PKIX searches for each handshake.',
  },
  'repeated-login': {
    habit: 'repeats its login',
    problem: 'The program logs in again for its operations',
    reason: 'each login adds latency, and one login serves all sessions of an application',
    advice:
      'Log in once at the start, and again only if the login is lost. ' +
      'Keep one session open, because closing the last one logs you out. ' +
      SLOW_LOGINS,
    javaAdvice:
      'Create the provider and log in once at the start, and share it between threads. ' +
      SLOW_LOGINS,
  },
  'repeated-initialize': {
    habit: 'repeats C_Initialize',
    problem: 'The program initializes the library again for its operations',
    reason: "each time, AWS's library must connect to the cluster again, and needs a new login",
    advice: 'Call C_Initialize once when the process starts, and C_Finalize when it ends.',
  },
  'open-sessions': {
    habit: 'accumulates sessions',
    problem: 'The program accumulates open sessions',
    reason: 'if their number keeps growing, it reaches the limit, and C_OpenSession fails',
    advice:
      'Call C_CloseSession after each use, also after an error, or reuse sessions from a pool. ' +
      "If your library has a pool, lower the pool's maximum size.",
  },
  'session-keys': {
    habit: 'accumulates session keys',
    problem: 'The program accumulates session keys',
    reason:
      'a session key takes up room until it is destroyed or its session is closed, ' +
      'and a full HSM refuses new keys',
    advice: 'Call C_DestroyObject for each temporary key after its use, also after an error.',
    javaAdvice:
      "With CloudHSM's provider, call destroy() on each temporary key after its use. " +
      'SunPKCS11 releases keys only after a garbage collection, so reuse them where you can. ' +
      'A session key lives on only one HSM, so use a token key for heavy load.',
  },
  'repeated-decrypt': {
    habit: 'repeats Decrypt',
    problem: 'The program asks KMS to decrypt the same ciphertext again and again',
    reason: "each request is billed, and counts towards the account's request quota",
    advice:
      'Keep the plaintext in a cache with a time limit. ' +
      'If you have a cache, it misses: create it once, and not for each request. ' +
      'Let callers that miss it at the same time share one request. ' +
      'With a cache, a revoked permission takes effect only when the entry expires. ' +
      'Without one, a CloudHSM key store limits you to 1,800 requests a second.',
  },
  'repeated-key-lookup': {
    habit: 'repeats a key lookup',
    problem: 'The program looks up the same KMS key before its operations',
    reason: "each lookup is billed, adds a round trip, and counts towards the account's quota",
    advice:
      'Look the key up once, and keep the result, because its type and public key never change. ' +
      'Then use the ARN from that result, because an alias can move to another key. ' +
      'You need not check its state first: an operation with a disabled key fails by itself.',
  },
} satisfies Record<string, WasteRule>;

export type WasteRuleId = keyof typeof RULES;

export const WASTE_RULES: Readonly<Record<WasteRuleId, WasteRule>> = RULES;
