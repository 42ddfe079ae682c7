import { describeUpgrade } from '../upgraded-applications.ts';

describeUpgrade('0.4.0');
