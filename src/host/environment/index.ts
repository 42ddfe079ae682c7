/** The public interface of environment detection and address selection. */
export { isLoopbackName, isPrivate, restrictedRangeOf } from './address/address-rules.ts';
export {
  type AdvertiseDecision,
  type AdvertiseSettings,
  decideAdvertise,
  describeAdvertise,
  isDecidedBySettings,
  isOwnAddress,
  remappedPorts,
  sourceWarnings,
} from './address/advertise.ts';
export { type ContainerFiles, identifyContainer } from './container-identity.ts';
export { ecsTaskSelection, waitForEcsTask } from './ecs/task-detection.ts';
export { EcsTaskEngine } from './ecs/task-engine.ts';
export { EcsIntrospection } from './ecs/introspection.ts';
export type * from './environment-facts.ts';
export {
  decideHostAddress,
  describeHostAddress,
  type HostAddressDecision,
  type HostAddressSettings,
  isHostAddressConfigured,
} from './address/host-address.ts';
export { HostAddressWatch } from './address/host-address-watch.ts';
export {
  chooseNetwork,
  chooseNetworkAlone,
  type HostNetwork,
  hostNetworkOf,
  type JoinRoute,
  type NetworkChoice,
  type NetworkHistory,
} from './address/network-choice.ts';
export { NetworkFollower } from './address/network-follower.ts';
export { type ApiListener, loopbackWarnings } from './address/loopback-listeners.ts';
export { detectNetworkMode, isBehindNat, isOnBridge } from './network-mode.ts';
export { onOtherHosts, poolReachWarning } from './address/reachability.ts';
export { type AgentPorts, checkPublishedPorts } from './address/published-port-validation.ts';
export { collectFacts, type CollectOptions, probesTotalMs } from './probes.ts';
export { addressesOnRoutes, defaultRouteInterface, parseRoutes, type Route } from './routes.ts';
export { collectStartupFacts } from './startup-facts.ts';
export { type HttpRequest, type ProbeDeps, withProbeTimeout } from './probe-dependencies.ts';
export { collectDoctorReport, type DoctorReport, type DoctorSettings } from './doctor.ts';
export { formatDoctor } from './doctor-format.ts';
export { type AddressDetection, type AgentSelfBody, type RunningAgent, runningAgentOf } from './running-agent.ts';
export { type JoinDeps, resolveJoinAddresses } from './cloud-join.ts';
