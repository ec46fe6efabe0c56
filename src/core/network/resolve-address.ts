import { lookup } from 'node:dns/promises';

/**
 * Resolves a host name. An unknown name is returned as it is, so that listening on it fails with a
 * clear message.
 */
export const resolveAddress = async (name: string): Promise<string> =>
  await lookup(name).then(
    ({ address }) => address,
    () => name,
  );
