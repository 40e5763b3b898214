import Foundation
import Testing

/// The documents in the repository.
enum Catalog {
    static let root = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    static let folder = root.appendingPathComponent("Sources/RelaxedSGD/RelaxedSGD.docc")
    static let book = root.appendingPathComponent("Bench/Checks/Book")

    /// The text of every Markdown file of the project, by its path from the root.
    static func documents() throws -> [String: String] {
        var found: [String: String] = [:]
        var pending = ["README.md", ".github", "Bench", "Scripts", "Sources", "Tests"]
        while let path = pending.popLast() {
            let file = root.appendingPathComponent(path)
            if file.pathExtension == "md" {
                found[path] = try String(contentsOf: file, encoding: .utf8)
            } else if try FileManager.default.attributesOfItem(atPath: file.path)[.type] as? FileAttributeType
                == .typeDirectory
            {
                // Hidden folders hold builds, with the documents of other packages.
                let names = try FileManager.default.contentsOfDirectory(atPath: file.path)
                pending += names.filter { !$0.hasPrefix(".") }.map { "\(path)/\($0)" }
            }
        }
        return found
    }

    /// The arguments of each call of `relaxed` on the page for teachers. A shell expands the page's variables and loops.
    static func bookCommands() throws -> [[String]] {
        let (process, pipe) = (Process(), Pipe())
        process.executableURL = book.appendingPathComponent("run")
        process.arguments = ["--list"]
        process.standardOutput = pipe
        try process.run()
        let output = try pipe.fileHandleForReading.readToEnd() ?? Data()
        process.waitUntilExit()
        try #require(process.terminationStatus == 0)
        return String(decoding: output, as: UTF8.self).split(separator: "\n")
            .map { $0.split(separator: "\t").map(String.init) }
    }

    /// Compares a file with the text that is generated for it. With RELAXED_WRITE_TABLES=1 in the environment, it writes
    /// the file instead.
    static func check(_ file: URL, is expected: String) throws {
        if try String(contentsOf: file, encoding: .utf8) == expected { return }
        guard ProcessInfo.processInfo.environment["RELAXED_WRITE_TABLES"] == "1" else {
            Issue.record(
                """
                \(file.path) differs from the facts in the source. Write it anew with
                ONLY_TESTS_OF=Documentation RELAXED_WRITE_TABLES=1 swift test -c release --disable-testable-imports
                """)
            return
        }
        try expected.write(to: file, atomically: true, encoding: .utf8)
    }

    /// The lines of code in a document: indented, or between fences.
    static func code(in document: String) -> [String] {
        var isFenced = false
        var lines: [String] = []
        for line in document.split(separator: "\n", omittingEmptySubsequences: false) {
            if line.hasPrefix("```") {
                isFenced.toggle()
            } else if isFenced || line.hasPrefix("    ") {
                lines.append(String(isFenced ? line : line.dropFirst(4)))
            }
        }
        return lines
    }
}

/// A table in an article that is generated from facts. It stands between two HTML comments.
struct GeneratedTable {
    let article: String
    let name: String
    private let markdown: String

    init(article: String, name: String, header: [String], rows: [[String]]) {
        self.init(article: article, name: name, markdown: Self.table(header, rows))
    }

    init(article: String, name: String, markdown: String) {
        self.article = article
        self.name = name
        self.markdown = markdown
    }

    private var begin: String { "<!-- table \(name): made of facts, see Tests/DocumentationTests -->" }
    private var end: String { "<!-- end of table \(name) -->" }

    static func table(_ header: [String], _ rows: [[String]]) -> String {
        ([header, header.map { _ in "---" }] + rows).map { "| \($0.joined(separator: " | ")) |\n" }.joined()
    }

    /// Compares the article with the facts, like `Catalog.check`.
    func check() throws {
        let file = Catalog.folder.appendingPathComponent("\(article).md")
        let text = try String(contentsOf: file, encoding: .utf8)
        let start = try #require(text.range(of: begin), "\(article) has no line \(begin)").upperBound
        let stop = try #require(text.range(of: end, range: start..<text.endIndex), "\(article): no \(end)").lowerBound
        try Catalog.check(file, is: text[..<start] + "\n\n\(markdown)\n" + text[stop...])
    }
}
