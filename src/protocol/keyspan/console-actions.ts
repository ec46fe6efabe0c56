import { LIMITS } from '../../core/limits.js';
import { int, object, optional, orElse, text } from '../schema.js';

/** The operator's actions behind `keyspan console`, `keyspan load` and `keyspan cert sign`. */
export const CONSOLE_ACTIONS = {
  /** without an address or a port, a console that is open stays where it is */
  ConsoleOpen: object({
    bind: optional(text({ max: 64 })),
    port: optional(int({ min: 0, max: 65_535 })),
  }),
  /** stops listening, and invalidates the secret */
  ConsoleClose: object({}),
  /** replaces any load that is running */
  LoadStart: object({
    /** requests per second */
    rate: orElse(int({ min: 1, max: LIMITS.load_rate_max_per_s }), 30),
    seconds: orElse(int({ min: 1, max: LIMITS.load_duration_max_s }), 600),
    /** encrypts with this key; without it, the requests are GenerateRandom */
    key: optional(text({ max: 2_048 })),
  }),
  LoadStop: object({}),
  /** signs the CSR of an uninitialized cluster with the installation's CA */
  SignClusterCsr: object({ cluster: text({ max: 64 }) }),
} as const;

export interface LoadStatus {
  readonly action: 'Encrypt' | 'GenerateRandom';
  readonly key?: string | undefined;
  /** the cluster that serves it */
  readonly cluster?: string | undefined;
  readonly rate: number;
  readonly seconds: number;
  readonly succeeded: number;
  readonly failed: number;
}

/** The arguments of InitializeCluster, in PEM. */
export interface SignedCsr {
  readonly signedCert: string;
  readonly trustAnchor: string;
}

export interface ConsoleActionResults {
  /** the URL has the secret in its fragment */
  ConsoleOpen: { readonly url: string };
  ConsoleClose: Record<string, never>;
  LoadStart: LoadStatus;
  /** without `load` if none was running */
  LoadStop: { readonly load?: LoadStatus | undefined };
  SignClusterCsr: SignedCsr;
}
