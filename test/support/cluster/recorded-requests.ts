import { afterEach, beforeEach, vi } from 'vitest';
import { OperatorTransport } from '../../../src/cloudhsm-client/cli/transport.js';

type Fields = Record<string, unknown>;

/** Records the requests that `cloudhsmLines` and `cloudhsmCommand` send to the daemon in a test. */
export function useRecordedRequests() {
  const sent: { action: string; params: Fields }[] = [];
  const hooks = new Map<string, (result: Fields) => Promise<void>>();
  const { prototype } = OperatorTransport;
  const send = Reflect.get(prototype, 'call');
  beforeEach(() => {
    sent.length = 0;
    vi.spyOn(prototype, 'call').mockImplementation(async function (
      this: OperatorTransport,
      action,
      params,
    ) {
      sent.push({ action, params: JSON.parse(JSON.stringify(params)) });
      const result = await send.call(this, action, params);
      const hook = hooks.get(action);
      hooks.delete(action);
      await hook?.(result);
      return result;
    });
  });
  afterEach(() => void vi.restoreAllMocks());
  const all = (action: string): Fields[] =>
    sent.filter((one) => one.action === action).map(({ params }) => params);
  return {
    actions: (): string[] => sent.map(({ action }) => action),
    /** The parameters of each request for `action`, without the session token. */
    params: (action: string): Fields[] =>
      all(action).map((one) => ({ ...one, session: undefined })),
    sessions: (action: string): unknown[] => all(action).map(({ session }) => session),
    /** Runs `hook` once, when the daemon next answers `action`, before the command continues. */
    after: (action: string, hook: (result: Fields) => Promise<void>) =>
      void hooks.set(action, hook),
  };
}
