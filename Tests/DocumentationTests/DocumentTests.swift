import ArgumentParser
import Compression
import Foundation
import Testing
import Training

@testable import Command

/// Everything that the README and the articles name must exist.
@Suite struct DocumentTests {
    @Test func `the links of the README lead to files`() throws {
        let readme = try #require(try Catalog.documents()["README"])
        for link in readme.matches(of: /\]\(([^)#:]+)\)/) {
            let file = Catalog.root.appendingPathComponent(String(link.1))
            #expect(FileManager.default.fileExists(atPath: file.path), "\(link.1)")
        }
    }

    @Test func `the articles are plain Markdown, and their links and figures lead to files`() throws {
        for page in try Catalog.articles() {
            let (name, article) = (page.lastPathComponent, try String(contentsOf: page, encoding: .utf8))
            #expect(!article.contains("<doc:"), "\(name)")
            for link in article.matches(of: /\]\(([^)#: ]+)[#)]/) {
                let file = page.deletingLastPathComponent().appendingPathComponent(String(link.1))
                #expect(FileManager.default.fileExists(atPath: file.path), "\(name): \(link.1)")
            }
        }
    }

    @Test func `the table of modules is that of the folder Sources`() throws {
        let article = try String(contentsOf: Catalog.root.appendingPathComponent("Sources/README.md"), encoding: .utf8)
        let section = try #require(article.range(of: "## Modules"))
        let lines = article[section.upperBound...].split(separator: "\n").prefix { !$0.hasPrefix("## ") }
        let table = lines.filter { $0.hasPrefix("| `") }
        let named = table.flatMap { row in row.split(separator: "|")[0].matches(of: /`([^`]+)`/).map { String($0.1) } }
        let folders = try FileManager.default.contentsOfDirectory(
            atPath: Catalog.root.appendingPathComponent("Sources").path)
        #expect((named + ["README.md"]).sorted() == folders.sorted())
    }

    @Test func `the table of mechanisms names functions that their files have`() throws {
        let sources = Catalog.root.appendingPathComponent("Sources")
        let map = try String(contentsOf: sources.appendingPathComponent("README.md"), encoding: .utf8)
        let rows = map.matches(of: /\| ([^|]*`[^|]*) \| \[[^\]]+\]\(([^)]+\.swift)\)/)
        #expect(rows.count >= 8)
        for row in rows {
            let code = try String(contentsOf: sources.appendingPathComponent(String(row.2)), encoding: .utf8)
            for name in row.1.matches(of: /`(\w+)`/) { #expect(code.contains(name.1), "\(name.1) in \(row.2)") }
        }
    }

    @Test func `every command in the documents is one that the program takes`() throws {
        let calls = try Catalog.documents().filter { $0.key != "Teaching" }.values
            .flatMap { commands(in: Catalog.code(in: $0)) }
        #expect(calls.count > 30)
        try calls.forEach(check)
    }

    @Test func `every command of the page for teachers is one that the program takes`() throws {
        let calls = try Catalog.bookCommands()
        #expect(calls.count > 80)
        try calls.forEach(check)
    }

    private func check(_ line: [String]) throws {
        let shown = line.joined(separator: " ")
        // Whether there are distances to compare depends on the machine.
        let line = line.map { $0 == "distances" ? "spread" : $0 }
        do {
            _ = try Relaxed.command(line)
        } catch  where Relaxed.exitCode(for: error) != .success {
            Issue.record("\(shown): \(Relaxed.message(for: error))")
        }
        if ["train", "staleness", "theory"].contains(line[0]), let list = value(of: "--algorithm", in: line) {
            #expect(throws: Never.self, "\(shown)") { try Algorithm.list(parsing: list) }
        }
        for codec in value(of: "--codec", in: line)?.split(separator: ";") ?? [] {
            _ = try CodecConfiguration(parsing: String(codec))
        }
    }

    private func value(of option: String, in arguments: [String]) -> String? {
        arguments.firstIndex(of: option).map { arguments[$0 + 1] }
    }

    /// The arguments of each call of `relaxed`. A call continues after a backslash at the end of a line.
    private func commands(in code: [String]) -> [[String]] {
        var found: [[String]] = []
        var goesOn = false
        for line in code {
            let words = words(of: line)
            let isCall = words.first == "relaxed" && words.count > 1
            if isCall { found.append([]) }
            if isCall || goesOn { found[found.count - 1] += words.dropFirst(isCall ? 1 : 0).filter { $0 != "\\" } }
            goesOn = (isCall || goesOn) && words.last == "\\"
        }
        return found
    }

    /// The words of a line, separated by spaces. Quotation marks hold a word together, and a hash begins a comment.
    private func words(of line: String) -> [String] {
        var words: [String] = []
        var word = ""
        var quote: Character?
        for character in line {
            if character == quote {
                quote = nil
            } else if quote == nil, character == "'" || character == "\"" {
                quote = character
            } else if quote == nil, character == " " {
                if !word.isEmpty { words.append(word) }
                word = ""
            } else if quote == nil, character == "#", word.isEmpty {
                return words
            } else {
                word.append(character)
            }
        }
        return word.isEmpty ? words : words + [word]
    }
}
