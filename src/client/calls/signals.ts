import type { CallOptions } from '../requests.js';

/** The signal of the SDK's own AbortController, or of a polyfill. Both lack standard methods. */
export interface LegacySignal {
  readonly aborted: boolean;
  onabort: (() => void) | null;
  addEventListener?(type: 'abort', listener: () => void): void;
}

/** Many calls may share a signal, which then needs only one listener. */
const standardSignals = new WeakMap<LegacySignal, AbortSignal>();

/** Either of a call's signals cancels it. */
export function joinSignals({ signal, abortSignal }: CallOptions): AbortSignal | undefined {
  const fromSdk = abortSignal && toStandardSignal(abortSignal);
  return signal && fromSdk ? AbortSignal.any([signal, fromSdk]) : (signal ?? fromSdk);
}

export function toStandardSignal(signal: AbortSignal | LegacySignal): AbortSignal {
  if ('throwIfAborted' in signal) return signal;
  const standard = standardSignals.get(signal) ?? follow(signal);
  standardSignals.set(signal, standard);
  return standard;
}

function follow(signal: LegacySignal): AbortSignal {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  if (signal.aborted) abort();
  else if (signal.addEventListener) signal.addEventListener('abort', abort);
  else addHandler(signal, abort);
  return controller.signal;
}

/** Keeps the application's own handler. */
function addHandler(signal: LegacySignal, handler: () => void): void {
  const earlier = signal.onabort;
  // unlike an assignment, this does not throw for a frozen object, which cannot abort anyway
  Reflect.set(signal, 'onabort', (...args: []) => {
    handler();
    earlier?.apply(signal, args);
  });
}
