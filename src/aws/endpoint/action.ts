import type { Call } from '../../core/call.js';
import type { Fields } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from './service.js';

/**
 * How every service but KMS and S3 declares an action. A service fills in the types, and has a
 * function `action` that derives `Params` from the request's fields. In its table of actions,
 * `Params` is `never`, so that actions with different parameters fit.
 */
export interface AwsAction<Parts, Params, Access, Result> {
  /** the fields of the request, under their names on the wire */
  readonly request: Fields;
  /** the fields of the response; CBOR needs at least those that contain timestamps */
  readonly response?: Fields;
  /** the permission that a caller needs */
  readonly access: Access;
  /** handles a request that is valid and authorized */
  readonly run: (parts: Parts, params: Params, caller: AwsCaller, call: Call) => Result;
}
