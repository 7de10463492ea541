// The course's player, for the static site, the command line and the operator.
// It is no module, so it can explain itself when opened as a file.
export default {
  publicDir: "player",
  build: {
    outDir: "../course/faultlab_course/http/built_player",
    emptyOutDir: true,
    target: "es2022",
    cssCodeSplit: false,
    lib: { entry: "src/learn/main.ts", name: "course", formats: ["iife"], fileName: () => "player.js", cssFileName: "player" },
  },
};
