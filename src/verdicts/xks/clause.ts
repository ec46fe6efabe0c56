import type { Probe } from './probe.js';

/** A rule of the XKS proxy API that can be checked from outside. */
export interface Clause {
  readonly rule: string;
  /** @throws Violation, XksFailure */
  readonly check: (proxy: Probe) => Promise<void>;
}

/** What KMS tells a proxy about its caller. */
export const REQUEST = {
  awsPrincipalArn: 'arn:aws:iam::123456789012:user/Alice',
  kmsKeyArn: 'arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab',
  kmsOperation: 'Encrypt',
  kmsRequestId: '4112f4d6-db54-4af4-ae30-c55a22a8dfae',
} as const;
