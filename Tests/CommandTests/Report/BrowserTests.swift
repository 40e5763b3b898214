import Foundation
import Testing

/// The page of `relaxed report` as a browser shows it.
@Suite struct BrowserTests {
    private static let chromium = ["chromium", "chromium-browser", "chromium-headless-shell", "google-chrome"]
        .map { "/usr/bin/" + $0 }.first { FileManager.default.isExecutableFile(atPath: $0) }

    /// This script is put at the end of the page. It records how wide each figure becomes for every choice of the
    /// switch, and what the page has requested.
    private static let probe = """
        <script>
        addEventListener("load", () => {
          const widths = {};
          const look = () => {
            for (const figure of document.querySelectorAll("figure")) {
              const width = figure.querySelector("svg")?.getBoundingClientRect().width ?? 0;
              widths[figure.id] = Math.max(widths[figure.id] ?? 0, width);
            }
          };
          look();
          for (const choice of document.querySelectorAll("input")) { choice.click(); look(); }
          const told = document.createElement("pre");
          told.id = "told";
          told.textContent = JSON.stringify({
            widths, requests: performance.getEntriesByType("resource").map((entry) => entry.name)
          });
          document.body.append(told);
        });
        </script>
        """

    private struct Told: Decodable {
        let widths: [String: Double]
        let requests: [String]
    }

    @Test(.enabled(if: chromium != nil, "chromium is not installed"))
    func `every figure of a page is seen, the console is silent and nothing is asked for`() throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(60))
        for (name, line) in [
            (
                "run.json",
                "train data --epochs 2 --algorithm dsgd,asgd --workers 4 --clock virtual --compute 1ms --batch-size 4"
            ),
            ("ring.json", "simulate --pattern ring-allreduce --workers 3 --megabytes 1"),
        ] {
            #expect(try workspace.relaxed("\(line) --quiet --json \(name)").code == 0)
        }
        #expect(try workspace.relaxed("report run.json ring.json --out page.html").code == 0)
        try workspace.write("page.html", workspace.text("page.html") + Self.probe)
        let outcome = try workspace.run(
            URL(fileURLWithPath: try #require(Self.chromium)),
            [
                "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--enable-logging=stderr",
                "--user-data-dir=\(workspace.folder.path)/profile", "--dump-dom",
                "file://\(workspace.folder.path)/page.html",
            ], input: nil)
        #expect(!outcome.errors.contains("CONSOLE"), "\(outcome.errors)")
        let text = try #require(outcome.output.firstMatch(of: #/<pre id="told">(.*?)</pre>/#)).1
        let told = try decode(Told.self, String(text))
        #expect(told.requests == [])
        #expect(told.widths.count >= 6 && told.widths.values.allSatisfy { $0 > 200 }, "\(told.widths)")
    }
}
