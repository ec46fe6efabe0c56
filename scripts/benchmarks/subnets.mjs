// Measures DescribeSubnets by id in an installation with 2,000 subnets against one with ten.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { signingHeaders } from '../../dist/protocol/aws/signing.js';
import { median, middle } from './figures.mjs';

const [FEW, MANY] = [10, 2_000];
const SUBNETS_PER_VPC = 200;
const ROUNDS = 7;
const REQUESTS = 400;

async function call(endpoint, params) {
  const body = Buffer.from(String(new URLSearchParams({ Version: '2016-11-15', ...params })));
  const request = { method: 'POST', target: '/', host: new URL(endpoint).host, body };
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const signer = { credentials, region: 'us-east-1', service: 'ec2', nowMs: Date.now() };
  const headers = {
    ...signingHeaders(request, signer),
    'content-type': 'application/x-www-form-urlencoded',
  };
  const response = await fetch(endpoint, { method: 'POST', headers, body });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

async function createSubnets(endpoint, count) {
  const ids = [];
  for (let VpcId; ids.length < count;) {
    const at = ids.length % SUBNETS_PER_VPC;
    if (at === 0) {
      [, VpcId] = /<vpcId>(.*?)</.exec(
        await call(endpoint, { Action: 'CreateVpc', CidrBlock: '10.0.0.0/16' }),
      );
    }
    const answer = await call(endpoint, {
      Action: 'CreateSubnet',
      VpcId,
      CidrBlock: `10.0.${at}.0/24`,
    });
    ids.push(/<subnetId>(.*?)</.exec(answer)[1]);
  }
  return ids;
}

/** The median latency in milliseconds. */
async function measure({ endpoint, ids }) {
  const samples = [];
  for (let sent = 0; sent < REQUESTS; sent += 1) {
    const id = ids[Math.floor(Math.random() * ids.length)];
    const begin = performance.now();
    await call(endpoint, { Action: 'DescribeSubnets', 'SubnetId.1': id });
    samples.push(performance.now() - begin);
  }
  return median(samples);
}

/** @param context `root`; `cli(home, …args)` */
export async function subnets({ root, cli }) {
  const homes = [];
  const start = async (count) => {
    const home = join(root, `subnets-${count}`);
    mkdirSync(home);
    writeFileSync(join(home, 'keyspan.yaml'), `vpcsPerRegion: ${MANY / SUBNETS_PER_VPC}\n`);
    cli(home, 'up', '--no-cluster', '--detach', '--port', '0');
    homes.push(home);
    const endpoint = JSON.parse(cli(home, 'status', '--json')).endpoints.aws;
    return { endpoint, ids: await createSubnets(endpoint, count) };
  };
  try {
    const [few, many] = [await start(FEW), await start(MANY)];
    // creating the subnets has warmed up only one of the daemons
    for (let sent = 0; sent < MANY; sent += REQUESTS) await measure(few);
    const rounds = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const [reference, value] = [await measure(few), await measure(many)];
      rounds.push({ value, reference, ratio: value / reference });
    }
    return middle('subnets', 'ms', rounds);
  } finally {
    for (const home of homes) cli(home, 'down', '--delete', '--yes');
  }
}
