// The Faults tab of Locust's page: a script for that page, and our own page that it shows there.
export default {
  base: "./",
  build: {
    outDir: "../workloads/faultlab/load/page",
    emptyOutDir: true,
    modulePreload: false,
    target: "es2022",
    rollupOptions: {
      input: { tab: "src/locust-tab.ts", faults: "src/locust.ts" },
      // locust-tab.ts refers to these files by name.
      output: { entryFileNames: "[name].js", chunkFileNames: "[name].js", assetFileNames: "[name][extname]" },
    },
  },
};
