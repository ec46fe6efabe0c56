import type { CallOptions } from '../requests.js';

/** The signal of the SDK's own AbortController, or of a polyfill. Both lack standard methods. */
export interface LegacySignal {
  readonly aborted: boolean;
  onabort: (() => void) | null;
  addEventListener?(type: 'abort', listener: () => void): void;
}

/** Many calls may share a signal, which then needs only one listener. */
const controllers = new WeakMap<LegacySignal, AbortController>();
const ownHandlers = new WeakSet<object>();

/** Either of a call's signals cancels it. */
export function joinSignals({ signal, abortSignal }: CallOptions): AbortSignal | undefined {
  const fromSdk = abortSignal && toStandardSignal(abortSignal);
  return signal && fromSdk ? AbortSignal.any([signal, fromSdk]) : (signal ?? fromSdk);
}

export function toStandardSignal(signal: AbortSignal | LegacySignal): AbortSignal {
  if ('throwIfAborted' in signal) return signal;
  const controller = controllers.get(signal) ?? createController(signal);
  if (signal.aborted) controller.abort();
  else if (!signal.addEventListener) ensureHandler(signal, controller);
  return controller.signal;
}

function createController(signal: LegacySignal): AbortController {
  const controller = new AbortController();
  controllers.set(signal, controller);
  signal.addEventListener?.('abort', () => controller.abort());
  return controller;
}

/** Keeps the signal's present handler. Each call needs this, because the SDK replaces ours. */
function ensureHandler(signal: LegacySignal, controller: AbortController): void {
  const earlier = signal.onabort;
  if (earlier && ownHandlers.has(earlier)) return;
  const handler = (...args: []): void => {
    controller.abort();
    earlier?.apply(signal, args);
  };
  ownHandlers.add(handler);
  // unlike an assignment, this does not throw for a frozen object, which cannot abort anyway
  Reflect.set(signal, 'onabort', handler);
}
