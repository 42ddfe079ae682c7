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
export { formatStep } from './steps/step.ts';
