import type { Command } from 'commander';
import type { HsmVerb } from '../clusters/hsm.js';
import { clusterOption, withShared, type Act } from '../shared-options.js';

const HSM_VERBS: Readonly<Record<HsmVerb, string>> = {
  start: 'start an HSM that was stopped or killed',
  stop: 'stop an HSM gracefully; it stays down until started',
  kill: 'kill -9 an HSM; it stays down until started',
  crash: 'kill -9 an HSM; the supervisor restarts it',
  pause: 'suspend an HSM, like a hung machine, until resumed',
  resume: 'resume a paused HSM',
  replace: 'replace an HSM gracefully; the new one gets its ENI',
  wipe: 'destroy an HSM and its token; a new HSM replaces it',
};

const HSM = "hsm-…, the start of an id, the HSM's zone, or that zone's letter";

/** `keyspan hsm …` */
export function addHsm(program: Command, act: Act): void {
  const hsm = withShared(program.command('hsm')).description("manage the cluster's HSMs");
  withShared(hsm.command('list'))
    .description('list the HSMs and their states')
    .addOption(clusterOption('only those of this cluster'))
    .action(async (_: unknown, command: Command) => {
      const { listHsms } = await import('../clusters/hsm.js');
      await act(() => listHsms(command.optsWithGlobals()));
    });
  withShared(hsm.command('add'))
    .description('add a new HSM to the cluster')
    .option('--az <zone>', 'its availability zone; by default the one with the fewest HSMs')
    .addOption(clusterOption())
    .action(async (_: unknown, command: Command) => {
      const { addHsm: add } = await import('../clusters/hsm.js');
      await act(() => add(command.optsWithGlobals()));
    });
  withShared(hsm.command('remove'))
    .description('remove an HSM after checking that the others have every key')
    .argument('<id>', HSM)
    .addOption(clusterOption())
    .action(async (id: string, _: unknown, command: Command) => {
      const { removeHsm } = await import('../clusters/hsm.js');
      await act(() => removeHsm({ ...command.optsWithGlobals(), id }));
    });
  withShared(hsm.command('audit'))
    .description("print an HSM's log of management commands")
    .argument('<id>', `${HSM}; the id of a removed HSM works too`)
    .addOption(clusterOption())
    .action(async (id: string, _: unknown, command: Command) => {
      const { printHsmAudit } = await import('../clusters/hsm-audit.js');
      await act(() => printHsmAudit({ ...command.optsWithGlobals(), id }));
    });
  for (const [verb, description] of Object.entries(HSM_VERBS)) {
    withShared(hsm.command(verb))
      .description(description)
      .argument('<id>', HSM)
      .addOption(clusterOption())
      .action(async (id: string, _: unknown, command: Command) => {
        const { changeHsm } = await import('../clusters/hsm.js');
        await act(() => changeHsm({ ...command.optsWithGlobals(), verb: verb as HsmVerb, id }));
      });
  }
}
