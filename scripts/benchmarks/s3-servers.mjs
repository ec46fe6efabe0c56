// Starts the servers that the S3 benchmarks compare. Each function returns a client and `stop`.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { execFileSync, spawn, waitFor } from './deadlines.mjs';
import { newKmsKey, SigningClient } from './kms.mjs';
import { freePort } from './run.mjs';
import { S3Client } from './s3-client.mjs';

const BARE = new URL('./s3-bare.mjs', import.meta.url).pathname;
const MINIO = new URL('../../node_modules/.cache/keyspan/minio-server', import.meta.url).pathname;
const KEYS = { accessKeyId: 'test', secretAccessKey: 'test' };

export async function startKeyspan({ root, cli }) {
  const home = mkdtempSync(join(root, 's3-'));
  cli(home, 'up', '--detach', '--port', '0');
  const { endpoints, pid } = JSON.parse(cli(home, 'status', '--json'));
  const kms = new SigningClient({ url: endpoints.aws, ...KEYS, region: 'us-east-1' });
  const client = new S3Client({ url: endpoints.aws, ...KEYS, kmsKey: await newKmsKey(kms, {}) });
  await client.send('PUT', '/bench');
  return { client, kms, pid, stop: () => (client.close(), cli(home, 'down', '--delete')) };
}

export async function startBare({ root }) {
  const words = [BARE, mkdtempSync(join(root, 'bare-'))];
  const server = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  const port = Number(await once(server.stdout, 'data'));
  const client = new S3Client({ url: `http://127.0.0.1:${port}`, ...KEYS, kmsKey: 'none' });
  return { client, stop: () => (client.close(), server.kill()) };
}

/** MinIO from conda-forge, on loopback, with its built-in KMS and without update checks. */
export async function startMinio({ root }) {
  const program = join(MINIO, 'bin', 'minio');
  if (!existsSync(program)) {
    execFileSync('micromamba', [
      'create',
      '-y',
      '-q',
      '-p',
      MINIO,
      '-c',
      'conda-forge',
      'minio-server',
    ]);
  }
  const [folder, address] = [mkdtempSync(join(root, 'minio-')), `127.0.0.1:${await freePort()}`];
  const [accessKeyId, secretAccessKey] = ['bench', randomBytes(16).toString('hex')];
  const env = {
    HOME: folder,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
    MINIO_CALLHOME_ENABLE: 'off',
    MINIO_ROOT_USER: accessKeyId,
    MINIO_ROOT_PASSWORD: secretAccessKey,
    MINIO_KMS_SECRET_KEY: `bench:${randomBytes(32).toString('base64')}`,
  };
  const words = ['server', '--quiet', '--address', address, join(folder, 'data')];
  const server = spawn(program, words, { env, stdio: 'ignore' });
  const url = `http://${address}`;
  const client = new S3Client({ url, accessKeyId, secretAccessKey, kmsKey: 'bench' });
  const create = () =>
    client.send('PUT', '/bench').then(
      () => true,
      () => false,
    );
  await waitFor('MinIO', create, { everyMs: 200, timeoutMs: 60_000 });
  return { client, stop: () => (client.close(), server.kill()) };
}
