import type { Tags } from '../../protocol/keyspan/role-actions.js';
import type { Authorization } from './denials/denial-advice.js';
import type { Policies } from './evaluate.js';

export interface ObservedAuthorization extends Authorization {
  /** links it to the request's audit record: the request's id, or else its origin */
  readonly link: string | object | undefined;
  /** decides it under other policies, where grants count too; by default `evaluate` does */
  readonly allows?: ((policies: Policies) => boolean) | undefined;
  /** the request succeeds without it */
  readonly isOptional?: boolean;
  /** the request succeeds without it here, but AWS may need it */
  readonly isUncertain?: boolean;
  /** present if the resource is a KMS key that exists */
  readonly keyTags?: Tags | undefined;
  /** the tags for a KMS key that is being created */
  readonly requestTags?: Tags | undefined;
}

/**
 * Is told of each permission that a real request needs. `evaluate` cannot do that, because advice
 * and simulations call it too.
 */
export interface PermissionObserver {
  note(check: ObservedAuthorization): void;
}
