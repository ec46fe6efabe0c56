// @module-tag long
import { expect, test } from 'vitest';
import { S3_ACTIONS } from '../../../../src/aws/s3/action-table.js';
import { currentServiceModel } from '../../../support/aws/botocore-model.js';
import { S3Scene } from '../../../support/aws/s3-scene.js';
import { INSTALL_TIMEOUT_MS } from '../../../support/programs/installed-programs.js';

/** for other hosts, or older names of the lifecycle operations */
const NO_OWN_ROUTE = /^(?:Write|ListDirectory|(?:Get|Put)BucketLifecycle$)/;

test(
  "every other operation of AWS's model is refused by name",
  { timeout: INSTALL_TIMEOUT_MS },
  async () => {
    const operations = Object.entries(currentServiceModel('s3').operations);
    const others = operations.filter(([name]) => !NO_OWN_ROUTE.test(name) && !S3_ACTIONS[name]);
    expect(others.length).toBeGreaterThan(30);
    await using scene = await S3Scene.open({}, { buckets: [{ name: 'letters' }] });
    for (const [name, { http }] of others) {
      const target = http.requestUri.replace('{Bucket}', 'letters').replace('{Key+}', 'a');
      const { code, text } = await scene.raw(`${http.method} ${target}`);
      const subresource = /\?([\w-]+)/.exec(target)?.[1] ?? '';
      expect
        .soft([code, text], name)
        .toEqual(['NotImplemented', expect.stringContaining(subresource)]);
    }
  },
);
