// Users follow these names from an installed release, from its logs or from a search, so they must
// keep leading to the right place when the manual is rearranged.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { anchorsIn } from '../support/tidy.js';

/** What the messages, help texts and console of 0.9.0 name. They quote a heading by its text. */
const IN_MESSAGES = [
  'guides/external-key-stores.md',
  'guides/hsm-users.md#require-approvals',
  'guides/kms.md#nitro-enclaves',
  'guides/seeds.md',
  'guides/several-machines.md',
  'guides/test-kits.md',
  'guides/verdicts-without-wrapping.md#wrapping-containers',
  'reference/configuration.md',
  'reference/errors.md',
  'troubleshooting.md#a-client-calls-the-real-aws',
  'troubleshooting.md#a-client-refuses-the-certificate',
  'troubleshooting.md#a-slow-start',
  'troubleshooting.md#accessdenied',
  'troubleshooting.md#no-call-arrives',
];

/** What else the type declarations of 0.9.0 name, in comments that an editor shows. */
const IN_DECLARATIONS = [
  'guides/aws-endpoint.md#any-credentials',
  'guides/aws-endpoint.md#https',
  'guides/cloudhsm-api.md#finding-missing-waits',
  'guides/cloudhsm-client.md',
  'guides/connect-from-another-machine.md#who-gets-in',
  'guides/kms.md#a-cluster-for-a-region',
  'guides/kms.md#aws-managed-keys',
  'guides/monitoring.md#watching-it',
  'guides/nested-runs.md',
  'guides/operate-clusters.md#repair',
  'guides/pkcs11-trace.md',
  'guides/switch-from-other-emulators.md#free-ids',
  'guides/switch-from-softhsm.md',
  'guides/verdicts-without-wrapping.md#after-the-container-is-gone',
  'guides/vpc.md#policies-that-name-an-endpoint',
  'guides/watch-any-library.md',
  'reference/aws-differences.md',
  'reference/cloudhsm-rules.md',
  'reference/cloudhsm-rules.md#fips-mode',
  'reference/formats.md',
];

test.each([...IN_MESSAGES, ...IN_DECLARATIONS])('the manual has %s, which 0.9.0 names', (link) => {
  const [page = '', anchor] = link.split('#');
  const anchors = anchorsIn(readFileSync(packageFile(`docs/${page}`), 'utf8'));
  if (anchor === undefined) expect(anchors).not.toEqual([]);
  else expect(anchors).toContain(anchor);
});
