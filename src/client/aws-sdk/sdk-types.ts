// The parts of the SDK's interfaces that we use. Keyspan does not depend on the SDK's own types.
import type { LegacySignal } from '../calls/signals.js';

export interface SdkRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number | undefined;
  readonly path: string;
  readonly headers: Record<string, string | undefined>;
  readonly body?: string | Uint8Array;
}

export interface SdkResponse {
  readonly statusCode: number;
  readonly headers: Record<string, string>;
  readonly body: Uint8Array;
}

export interface SdkSendOptions {
  readonly abortSignal?: AbortSignal | LegacySignal | undefined;
  /** in milliseconds; 0 sets no limit */
  readonly requestTimeout?: number | undefined;
}
