import { describeUpgrade } from '../upgraded-applications.ts';

describeUpgrade('0.5.0');
