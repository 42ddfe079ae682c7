import { describeUpgrade } from '../upgraded-applications.ts';

describeUpgrade('0.6.0');
