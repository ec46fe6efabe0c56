import type { ImportRule, ImportRulesByProcess } from './tidy.js';

const splitWords = (text: string): string[] => text.split(' ').filter((word) => word !== '');

/** Messages name rules, so a folder that may import `protocol` may import `protocol/rules` too. */
export function rule(ours: string, packages = ''): ImportRule {
  const folders = splitWords(ours);
  if (folders.includes('protocol')) folders.push('protocol/rules');
  return { ours: folders, packages: splitWords(packages) };
}

const AWS_SERVICES = 'aws/kms aws/s3 aws/s3/endpoint aws/cloudhsm aws/ec2 aws/iam aws/logs';
const INSTALLATION = 'installation home native-files';
const NESTED_RUNS = 'installation/nested-runs home/run-state';
const PKCS11_SERVER = 'pkcs11 pkcs11/softhsm pkcs11/server';

/**
 * Which process loads each folder, and what the folder may import (src/ARCHITECTURE.md, "Folders").
 * A rule may name only shared folders, and those of its own process.
 */
export const PROCESSES: ImportRulesByProcess = {
  shared: {
    core: rule('', 'yaml pino jsonc-parser fastest-levenshtein @exodus/bytes'),
    'protocol/rules': rule('core'),
    protocol: rule('core protocol/rules', '@peculiar/x509 reflect-metadata'),
    settings: rule('core protocol'),
    'home/run-state': rule('core protocol'),
    home: rule('core protocol home/run-state'),
    'native-files': rule('core protocol home'),
    'protocol/setup': rule('core protocol'),
    'protocol/xks': rule('core protocol'),
    'verdicts/analysis': rule('core protocol'),
    'verdicts/review': rule('core protocol verdicts/analysis'),
  },
  hsm: {
    'hsm/token': rule('core', 'graphene-pk11 pkcs11js koffi @noble/curves @noble/post-quantum'),
    hsm: rule('core protocol hsm/token'),
  },
  daemon: {
    store: rule('core', '@grpc/grpc-js @grpc/proto-loader'),
    auth: rule('core protocol store', 'koffi'),
    audit: rule('core', 'prom-client'),
    'cluster/supervision': rule('core protocol home'),
    cluster: rule(
      'core protocol store cluster/supervision audit',
      '@peculiar/x509 reflect-metadata',
    ),
    'aws/codecs': rule('core protocol'),
    'aws/endpoint': rule('core protocol aws/codecs auth audit'),
    'aws/kms': rule('core protocol aws/codecs store auth audit'),
    'aws/s3': rule('core protocol aws/codecs store auth audit', 'hash-wasm saxes'),
    'aws/s3/endpoint': rule('core protocol aws/codecs auth audit aws/endpoint aws/s3'),
    'aws/cloudhsm': rule('core protocol aws/codecs auth audit cluster aws/endpoint'),
    'aws/ec2': rule('core protocol aws/codecs auth audit cluster aws/endpoint'),
    'aws/iam': rule('core protocol aws/codecs auth audit aws/endpoint'),
    'aws/logs': rule('core protocol aws/codecs store auth audit cluster aws/endpoint'),
    'aws/external-stores': rule('core protocol protocol/xks store'),
    'aws/xks-proxy/tenants': rule('core protocol protocol/xks store auth'),
    'aws/xks-proxy': rule(
      'core protocol protocol/xks auth audit cluster aws/endpoint aws/xks-proxy/tenants',
    ),
    pkcs11: rule('core protocol'),
    'pkcs11/softhsm': rule('core protocol cluster pkcs11'),
    'pkcs11/server': rule('core protocol audit cluster pkcs11 pkcs11/softhsm'),
    'pkcs11/trace': rule(`core protocol audit ${PKCS11_SERVER}`),
    'pkcs11/watch': rule(`core protocol audit cluster ${PKCS11_SERVER} pkcs11/trace`),
    'pkcs11/check': rule(`core protocol ${PKCS11_SERVER} pkcs11/trace`),
    'cluster/users/actions': rule('core protocol auth audit cluster'),
    operator: rule(
      'core protocol store auth audit cluster aws/endpoint aws/kms aws/s3 aws/xks-proxy/tenants',
    ),
    'operator/faults': rule(
      `core protocol auth audit cluster aws/endpoint ${AWS_SERVICES} operator`,
    ),
    'verdicts/recorder': rule(
      'core protocol home home/run-state verdicts/analysis auth audit cluster operator ' +
        `operator/faults operator/snapshots pkcs11 pkcs11/trace pkcs11/check ${AWS_SERVICES}`,
    ),
    websocket: rule(
      'core protocol auth audit cluster aws/kms pkcs11/server cluster/users/actions ' +
        'operator operator/faults',
      'ws',
    ),
    'console/server': rule('core protocol protocol/setup verdicts/review audit cluster operator'),
    console: rule(
      'core protocol settings native-files auth audit cluster aws/endpoint aws/kms aws/s3 ' +
        'cluster/users/actions operator pkcs11/server pkcs11/trace pkcs11/check console/server',
    ),
    'operator/seeds': rule(
      'core protocol store auth audit cluster aws/kms aws/s3 pkcs11/softhsm operator',
    ),
    'operator/snapshots': rule(
      'core protocol store auth audit cluster aws/kms aws/s3 aws/xks-proxy/tenants operator',
    ),
    machines: rule('core protocol store cluster/supervision cluster'),
    'machines/forwarding': rule(
      'core protocol store audit cluster aws/endpoint aws/kms aws/logs cluster/users/actions ' +
        'auth operator websocket console console/server operator/seeds machines',
    ),
    'installation/nested-runs/daemon': rule('core home store'),
    daemon: rule(
      'core protocol settings home native-files protocol/setup protocol/xks verdicts/review ' +
        'store auth audit cluster/supervision cluster installation/nested-runs/daemon ' +
        `aws/endpoint ${AWS_SERVICES} aws/external-stores aws/xks-proxy/tenants aws/xks-proxy ` +
        `${PKCS11_SERVER} pkcs11/trace pkcs11/check pkcs11/watch cluster/users/actions ` +
        'operator operator/faults operator/seeds operator/snapshots verdicts/recorder ' +
        'websocket console console/server machines machines/forwarding home/run-state',
    ),
  },
  commands: {
    'pkcs11/module': rule('core protocol native-files'),
    client: rule('core protocol home', 'ws'),
    terminal: rule('core protocol client', 'commander'),
    installation: rule('core protocol settings home native-files home/run-state client terminal'),
    'installation/nested-runs': rule(
      `core protocol settings client terminal ${INSTALLATION} home/run-state`,
    ),
    'cloudhsm-client': rule(
      `core protocol client terminal ${INSTALLATION} pkcs11/module`,
      'commander',
    ),
    'verdicts/runner': rule(
      `core protocol verdicts/analysis terminal ${INSTALLATION} ${NESTED_RUNS} cloudhsm-client`,
    ),
    verdicts: rule(
      `core protocol verdicts/analysis protocol/xks terminal ${INSTALLATION} verdicts/runner`,
    ),
    testing: rule(
      `core protocol settings client terminal ${INSTALLATION} ${NESTED_RUNS} cloudhsm-client`,
      'vitest vitest/node',
    ),
    cli: rule(
      'core protocol settings protocol/setup protocol/xks verdicts/review client terminal ' +
        `${INSTALLATION} ${NESTED_RUNS} cloudhsm-client verdicts verdicts/runner testing`,
      'commander',
    ),
  },
  browser: {
    'console/pages': rule('core protocol protocol/setup', 'preact @preact/signals'),
  },
};
