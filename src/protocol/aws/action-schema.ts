import type { Fields } from './shapes.js';

/** What clients and endpoints know about an action. */
export interface Schema<Request extends Fields = Fields, Response extends Fields = Fields> {
  readonly request: Request;
  readonly response: Response;
  /** whether it changes state; such requests run on the leader, once per idempotency token */
  readonly isMutating: boolean;
  /** whether it has no result: the HTTP response has no body, not even `{}` */
  readonly isSilent: boolean;
  /** whether it may generate an RSA key, which can take seconds */
  readonly isSlow?: true;
  /** whether it is one of KMS's cryptographic operations, at which a drill aims first */
  readonly isCryptographic?: true;
}

const NOTHING = {};

export const reads = <const Request extends Fields, const Response extends Fields>(
  request: Request,
  response: Response,
): Schema<Request, Response> => ({ request, response, isMutating: false, isSilent: false });

export const computes = <const Request extends Fields, const Response extends Fields>(
  request: Request,
  response: Response,
): Schema<Request, Response> => ({ ...reads(request, response), isCryptographic: true });

export const changes = <
  const Request extends Fields,
  const Response extends Fields = typeof NOTHING,
>(
  request: Request,
  response?: Response,
): Schema<Request, NoInfer<Response>> => ({
  ...reads(request, response ?? (NOTHING as Response)),
  isMutating: true,
  isSilent: !response,
});

export const slow = <S extends Schema>(schema: S): S => ({ ...schema, isSlow: true });
