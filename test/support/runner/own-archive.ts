import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, inject } from 'vitest';
import { packRelease, unpackArchive } from '../programs/release-files.js';

/**
 * Runs before each test file that `--release` repeats with the archive. The archive is unpacked
 * outside the checkout, so that Node.js does not find the checkout's packages.
 */
const release = await packRelease();
// one copy for each worker could fill the temporary directory in memory
const root = mkdtempSync(join(inject('memoryFolder') ? '/tmp' : tmpdir(), 'keyspan-archive-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
unpackArchive(release, root);
process.env['TESTS_ARCHIVE'] = root;
