import type {
  ConsoleAction,
  ConsoleRequest,
  ConsoleResults,
} from '../../../protocol/console/api.js';
import type { Exact } from '../../../protocol/schema.js';
import { PATIENCE_MS } from '../../../protocol/setup/wait-for.js';
import { forgetSecret, secret } from './secret.js';

export class ApiError extends Error {
  readonly code: string;
  /** the label of the field beside which it is shown */
  readonly field: string | undefined;

  constructor(code: string, message: string, field?: string) {
    super(message);
    this.code = code;
    this.field = field;
  }
}

/** @throws ApiError */
export async function request(path: string, options: RequestInit): Promise<Response> {
  const sent = secret.peek();
  const headers = { authorization: `Bearer ${sent}` };
  const response = await fetch(`api/${path}`, { ...options, headers }).catch(() => {
    throw new ApiError('KeyspanConnection', 'The daemon does not answer.');
  });
  if (response.ok) return response;
  if (response.status === 401 && secret.peek() === sent) forgetSecret();
  const { error } = (await response.json()) as { error: ApiError };
  throw new ApiError(error.code, error.message);
}

/**
 * Runs an action of the daemon. Bytes are base64 strings in both directions.
 * @throws ApiError
 */
export async function call<A extends ConsoleAction, P extends ConsoleRequest<A>>(
  action: A,
  params: Exact<P, ConsoleRequest<A>>,
): Promise<ConsoleResults[A]> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const response = await request(action, { method: 'POST', body: JSON.stringify(params), signal });
  return (await response.json()) as ConsoleResults[A];
}
