export { ReportError } from './input/report.ts';
export {
  planDeployment,
  planDerivation,
  planPreparation,
  planVerification,
  planVerificationPreparation,
} from './plan.ts';
export { formatStep } from './steps/step.ts';
