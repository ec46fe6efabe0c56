import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { basename, join } from 'node:path';
import { isKeyspanError } from '../../core/errors.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';

/** A plain file name: no separator, not hidden, no `..`. */
const PATH = /^\/public\/([A-Za-z0-9_][A-Za-z0-9._-]{0,127})$/;
const FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const NOT_FOUND = 'File not found.';

export const isPublicRequest = ({ method, url }: IncomingMessage): boolean =>
  (method === 'GET' || method === 'HEAD') && url?.startsWith('/public/') === true;

/**
 * Returns a file that comes with Keyspan, or undefined if none has this name.
 * @throws KeyspanError with the reason why such a file is not available
 */
export type FindDownload = (name: string) => Promise<Buffer | undefined>;

/** What is served at `GET /public/…`. */
export interface PublicFiles {
  readonly publicDirectory: string;
  readonly findDownload?: FindDownload;
  /** the content of `CLUSTER_ID.crt` */
  readonly findTrustAnchor?: (cluster: string) => string | undefined;
}

/** Serves a download, or a file from the home's public directory, such as a certificate. */
export async function servePublicFile(
  files: PublicFiles,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  response.setHeader('x-amzn-RequestId', newRequestId());
  const name = PATH.exec(request.url ?? '')?.[1];
  const found = name === undefined ? NOT_FOUND : await findFile(files, name);
  if (typeof found === 'string') {
    response.writeHead(404, { 'Content-Type': 'text/plain' }).end(`${found}\n`);
    return;
  }
  response.writeHead(200, {
    'Content-Type': found.type,
    'Content-Length': found.content.length,
    'X-Content-Type-Options': 'nosniff',
  });
  response.end(request.method === 'HEAD' ? undefined : found.content);
}

/** @returns the file, or a message if there is none */
async function findFile(
  { publicDirectory, findDownload, findTrustAnchor }: PublicFiles,
  name: string,
): Promise<{ type: string; content: Buffer } | string> {
  try {
    const download = await findDownload?.(name);
    if (download) return { type: 'application/octet-stream', content: download };
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    return error.message;
  }
  const anchor = name.endsWith('.crt') && findTrustAnchor?.(basename(name, '.crt'));
  const content = anchor ? Buffer.from(anchor) : await readRegular(join(publicDirectory, name));
  const type = /\.(?:crt|pem)$/.test(name) ? 'application/x-pem-file' : 'text/plain';
  return content ? { type, content } : NOT_FOUND;
}

/** Reads only regular files, because a symbolic link could point to a secret. */
async function readRegular(path: string): Promise<Buffer | undefined> {
  try {
    await using handle = await open(path, FLAGS);
    const stats = await handle.stat();
    const isSmall = stats.size <= LIMITS.public_file_max_bytes;
    return stats.isFile() && isSmall ? await handle.readFile() : undefined;
  } catch {
    return undefined;
  }
}
