export { ReportError } from './input/report.ts';
export { planExec, planListing, planListingPreparation, planLogs } from './inspection/plan.ts';
export {
  planDeployment,
  planDerivation,
  planPreparation,
  planTask,
  planVerification,
  planVerificationPreparation,
} from './plan.ts';
export { type Condition, formatStep, type Tolerance } from './steps/step.ts';
