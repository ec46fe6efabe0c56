import { createServer } from 'node:net';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { WEBSOCKET_PORT } from '../../../src/protocol/keyspan/client-frames.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';

/** Whether a cluster whose certificate was issued by `ca` accepts TLS connections at `host`. */
function acceptsTls(host: string, ca: string): Promise<boolean> {
  // the certificate names no address, because openssl created it from the CSR
  const options = { host, port: WEBSOCKET_PORT, ca, checkServerIdentity: () => undefined };
  return new Promise((resolve) => {
    const socket = connect(options, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

test('an ENI whose address is in use starts listening once the address is free', async () => {
  await using account = await CloudHsmAccount.open();
  const { ClusterId } = await account.create();
  const { EniIp = '' } = await account.createHsm(ClusterId);
  await account.claimable(ClusterId);
  const squatter = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => squatter.listen(WEBSOCKET_PORT, EniIp, resolve));
  const ca = await account.initialize(ClusterId);
  await eventually(
    async () => (account.daemon.log().includes('could not open the ENIs') ? true : undefined),
    'the attempt is logged',
  );
  expect(await acceptsTls(EniIp, ca)).toBe(false);
  await new Promise((resolve) => squatter.close(resolve));
  await eventually(
    async () => ((await acceptsTls(EniIp, ca)) ? true : undefined),
    'the ENI is listening',
  );
});
