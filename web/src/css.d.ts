declare module "*.css";
declare module "*/tickets.js";
