// The page uses relative addresses, so it works under any path. Its security policy forbids inline scripts and styles.
export default {
  base: "./",
  build: {
    outDir: "../operator/faultlab_operator/http/web_ui/page",
    emptyOutDir: true,
    modulePreload: { polyfill: false },
    target: "es2022",
  },
  // `npm run dev` draws the lab that `faultlab up` has started.
  server: { host: "127.0.0.1", port: 5198, proxy: { "/v1": "http://127.0.0.1:8088", "/runs": "http://127.0.0.1:8088" } },
};
