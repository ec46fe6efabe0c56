import { useEffect, useState } from 'preact/hooks';
import { sh } from '../../../core/text/shell-words.js';
import type { TokenContents, TokenStatus } from '../../../protocol/keyspan/operator.js';
import { defineAction, type Action } from '../state/actions.js';
import type { ApiError } from '../state/api.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';

export const OBJECTS_MAX = 1_000;
/** `TokenShow` refuses nothing but a PIN. */
export const WRONG_PIN = 'KeyspanRefused';

/** @param name the token's name in a command */
export const showToken = (
  { serial }: TokenStatus,
  name: string,
  pin?: string,
): Action<TokenContents> =>
  defineAction(
    sh`keyspan token show ${name}` + (pin === undefined ? '' : ' --pin "$PIN"'),
    'TokenShow',
    { serial, pin, limit: OBJECTS_MAX },
  );

/**
 * Reading objects needs a session on the token, so they are not polled. They are read again when
 * one of them or an HSM's state changes. The PIN is kept until the page is left, or the token
 * refuses it.
 */
export function useTokenContents(token: TokenStatus, name: string) {
  const [login, setLogin] = useState<{ pin?: string; isPinOutdated?: boolean }>({});
  const [read, setRead] = useState<{ contents?: TokenContents; error?: ApiError }>({});
  const { command, run } = showToken(token, name, login.pin);
  const readWithoutPin = (error: ApiError): Promise<TokenContents> => {
    if (login.pin === undefined || error.code !== WRONG_PIN) throw error;
    setLogin({ isPinOutdated: true });
    return showToken(token, name).run();
  };
  const reading: Action<TokenContents> = { command, run: () => run().catch(readWithoutPin) };
  const { data, isOutdated } = useQuery('TokenVersion', { serial: token.serial });
  useEffect(() => {
    if (isOutdated) return undefined;
    let isCurrent = true;
    const outcome = reading.run().then(
      (contents) => ({ contents }),
      (error: ApiError) => ({ error }),
    );
    void outcome.then((result) => isCurrent && setRead(result));
    return () => void (isCurrent = false);
  }, [data?.version, isOutdated, login.pin, clusters.value]);
  return {
    ...read,
    ...login,
    reading,
    accept: (contents: TokenContents) => setRead({ contents }),
    acceptPin: (pin: string) => setLogin({ pin }),
  };
}
