import { usageError } from '../cloudhsm/context.js';
import { COMPONENTS, Layout } from './layout.js';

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
  if (tool === 'pkcs11-bridge') return await (await import('./bridge.js')).runBridge(layout);
  if (tool === 'cloudhsm-cli') {
    const { runCloudhsmCli } = await import('../cloudhsm/run.js');
    const { EniTransport } = await import('./eni-transport.js');
    return await runCloudhsmCli(args, new EniTransport(layout));
  }
  const component = COMPONENTS.find((one) => tool === `configure-${one}`);
  if (!component) throw usageError(`The client has no program ${tool}`);
  return await (await import('./configure.js')).runConfigure({ layout, component }, args);
}
