import { BRIDGED_COMPONENTS } from '../protocol/keyspan/cloudhsm-client.js';
import { usageError } from './cli/context.js';
import { COMPONENT_NAMES, Layout } from './layout.js';

/**
 * Runs one of the programs that `install` wrote under a prefix.
 * @returns the exit code
 */
export async function runTool(
  prefix: string,
  tool: string,
  args: readonly string[],
): Promise<number> {
  const layout = new Layout(prefix);
  const bridged = BRIDGED_COMPONENTS.find((one) => tool === `${one}-bridge`);
  if (bridged) {
    const { runBridge } = await import('./bridge/bridge.js');
    return await runBridge({ layout, component: bridged }, args);
  }
  if (tool === 'cloudhsm-cli') {
    const { runCloudhsmCli } = await import('./cli/run.js');
    const { EniTransport } = await import('./eni-transport.js');
    return await runCloudhsmCli(args, new EniTransport(layout));
  }
  const component = COMPONENT_NAMES.find((one) => tool === `configure-${one}`);
  if (!component) throw usageError(`The client has no program ${tool}`);
  return await (await import('./configure/configure.js')).runConfigure({ layout, component }, args);
}
