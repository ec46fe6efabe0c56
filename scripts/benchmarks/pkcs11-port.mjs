// Measures one application's signatures on the PKCS #11 port, over loopback, against the socket.
import { join } from 'node:path';
import { ARTIFACTS } from '../../dist/native-files/artifacts.js';
import { buildArtifact } from '../../dist/native-files/build.js';
import { ask, compare, measure, rate } from './softhsm.mjs';

const WARM_MS = 3_000;
const ROUNDS = 7;
/** A trace or `--faults` would also keep calls in the daemon, but would make them slower. */
const NEVER_DIRECT = { ...ARTIFACTS.module, flags: ['-DDIRECT_AFTER=1000000'] };

async function operation(name, mode, { port, daemon, direct }) {
  for (const one of [port, daemon]) await ask(one, mode, WARM_MS);
  const routes = { port: rate(port, mode), daemon: rate(daemon, mode), direct: rate(direct, mode) };
  const rounds = await measure(routes, ROUNDS);
  return [
    compare(`port ${name}`, 'calls/s', rounds, ['port', 'daemon']),
    compare(`${name} vs HSM`, 'calls/s', rounds, ['port', 'direct']),
  ];
}

/** @param context `root`: a directory; `cli(home, ...words)` */
export async function pkcs11Port({ root, cli }) {
  const home = join(root, 'pkcs11-port');
  const module = await buildArtifact(NEVER_DIRECT, join(root, 'never-direct'));
  cli(home, 'up', '--detach', '--ephemeral', '--port', '0', '--pkcs11-port', '0');
  try {
    const direct = JSON.parse(cli(home, 'env', '--json'));
    const { pkcs11Address } = JSON.parse(cli(home, 'status', '--json')).endpoints;
    const routes = {
      direct,
      daemon: { ...direct, KEYSPAN_PKCS11_MODULE: module },
      port: { ...direct, KEYSPAN_PKCS11_ADDRESS: pkcs11Address },
    };
    await ask(routes.port, 'make');
    return [
      ...(await operation('ecdsa', 'ec', routes)),
      ...(await operation('rsa', 'rsa', routes)),
    ];
  } finally {
    cli(home, 'down');
  }
}
