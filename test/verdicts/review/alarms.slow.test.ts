// In CI, alarms.test.ts covers the rule, and on-call.slow.test.ts the script on Keyspan.
// @module-tag long
// @module-tag aws-cli
// The collecting script and the remedy, with the real AWS CLI and moto's CloudWatch.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';
import { startMoto } from '../../support/programs/moto.js';
import { OfflineShell } from '../../support/programs/offline-shell.js';
import { createWholeOutputs } from '../../support/review/whole-outputs.js';
import { MANY_STEPS, step } from '../../support/step.js';

/** It stands for the certificate of a cluster on AWS, because Keyspan's subject is not in it. */
const CERTIFICATE = createWholeOutputs().clusters.Clusters[0].Certificates.ClusterCertificate;

/** Sends CloudWatch's requests to moto, and refuses the command REFUSED. */
const SHIM = `#!/bin/sh
case $* in
  'ec2 describe-regions'*) exit ;;
  *'Clusters[0].Certificates.ClusterCertificate'*) exec echo "$CERTIFICATE" ;;
  cloudwatch*) export AWS_ENDPOINT_URL="$MOTO" ;;
esac
if [ "$2" = "$REFUSED" ]; then echo 'An error occurred (AccessDenied)' >&2; exit 254; fi
exec "$AWS_CLI" "$@"
`;

let prefix: string;
beforeAll(() => {
  prefix = condaPackages('moto=5');
}, INSTALL_TIMEOUT_MS);

test('the printed command gives a cluster an alarm that passes', MANY_STEPS, async () => {
  // a cluster with one zone would be replaced first, and get no steps for an alarm
  await using daemon = await DaemonFixture.start({ hsms: 2, port: 0 });
  const shell = await OfflineShell.open({ prefix, home: daemon.home.root });
  const { url } = await startMoto(shell);
  const at = (name: string): string => join(shell.folder, name);
  for (const name of ['shims', 'evidence']) mkdirSync(at(name));
  writeFileSync(at('shims/aws'), SHIM, { mode: 0o755 });
  const AWS_CLI = join(await awsCli(), 'aws');
  const variables = { AWS_CLI, CERTIFICATE, MOTO: url, NO_PROXY: '127.0.0.1' };
  const run = (script: string): Promise<string> =>
    shell.run(`eval "$(keyspan env)"; PATH=$PWD/shims:$PATH; cd evidence\n${script}`, variables);
  const id = (
    await run('aws cloudhsmv2 describe-clusters --query Clusters[0].ClusterId --output text')
  ).trim();
  await run(`keyspan cluster review ${id} --commands > ../collect.sh`);
  const listAlarms = () => run('aws cloudwatch describe-alarms --output json > alarms.json');

  async function judge() {
    const output = JSON.parse(readFileSync(at('evidence/clusters.json'), 'utf8'));
    output.Clusters[0].Certificates.ClusterCertificate = CERTIFICATE;
    writeFileSync(at('evidence/clusters.json'), JSON.stringify(output));
    const { stdout } = await quickKeyspan(['cluster', 'review', at('evidence'), '--json']);
    const { rules, findings, problems }: Review = JSON.parse(stdout.toString());
    expect(problems).toEqual([]);
    const finding = findings.find(({ rule }) => rule === 'no-alarm');
    return { ...rules.find((rule) => rule.id === 'no-alarm'), finding };
  }

  const putAlarm = (name: string, options: string) =>
    run(`aws cloudwatch put-metric-alarm --alarm-name ${name} --evaluation-periods 1 \
      --threshold 1 --comparison-operator LessThanThreshold ${options}`);

  await step('the script collects an alarm that cannot work', async () => {
    await putAlarm(
      `'HSM "up"'`,
      `--namespace AWS/CloudHSM --metric-name HsmUp --statistic Minimum --period 60 \
        --dimensions Name=ClusterId,Value=${id}`,
    );
    await run('sh ../collect.sh');
    expect((await judge()).finding.text).toContain(String.raw`"HSM \"up\"" watches HsmUp`);
  });
  const { commands } = (await judge()).finding.steps[0];

  await step('a query is not checked', async () => {
    const Expression = 'SELECT MAX(HsmUnhealthy) FROM "AWS/CloudHSM"';
    const metrics = JSON.stringify([{ Id: 'worst', Expression, Period: 60 }]);
    await putAlarm('query', `--metrics '${metrics}'`);
    await listAlarms();
    expect((await judge()).reason).toContain('"query" uses a query');
  });

  await step('the remedy makes the rule pass', async () => {
    await run(`TOPIC_ARN=arn:aws:sns:us-east-1:123456789012:pager\n${commands.join('\n')}`);
    await listAlarms();
    expect(await judge()).toMatchObject({ result: 'passed', finding: undefined });
  });

  await step('without the permission, the script goes on, and keeps no old alarms', async () => {
    const printed = await run('rm users.json; REFUSED=describe-alarms sh ../collect.sh');
    expect(printed).toContain('cloudwatch:DescribeAlarms');
    expect(existsSync(at('evidence/users.json'))).toBe(true);
    expect((await judge()).result).toBe('not checked');
  });
});
