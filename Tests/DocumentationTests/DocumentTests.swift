import ArgumentParser
import Compression
import Foundation
import Testing
import Training

@testable import Command

/// Everything that the documents name must exist.
@Suite struct DocumentTests {
    @Test func `the documents are plain Markdown, and their links lead to files and headings`() throws {
        let documents = try Catalog.documents()
        #expect(documents.count > 30)
        for (path, text) in documents {
            #expect(!text.contains("<doc:"), "\(path)")
            let page = Catalog.root.appendingPathComponent(path)
            for link in prose(of: text).flatMap({ $0.matches(of: /\]\(([^)#:]*)(?:#([^)]*))?\)/) }) {
                let file =
                    link.1.isEmpty ? page : page.deletingLastPathComponent().appendingPathComponent(String(link.1))
                var resolves = FileManager.default.fileExists(atPath: file.path)
                if resolves, let anchor = link.2 {
                    resolves = anchors(in: try String(contentsOf: file, encoding: .utf8)).contains(String(anchor))
                }
                #expect(resolves, "\(path): \(link.0)")
            }
        }
    }

    @Test func `the map lists each folder of Sources, and the page of each group lists its modules`() throws {
        func check(_ folder: String, names: Regex<(Substring, Substring)>) throws -> [String] {
            let url = Catalog.root.appendingPathComponent(folder)
            let page = try String(contentsOf: url.appendingPathComponent("README.md"), encoding: .utf8)
            let named = page.matches(of: names).map { String($0.1) }
            let found = try FileManager.default.contentsOfDirectory(atPath: url.path).filter { !$0.hasSuffix(".md") }
            #expect(named.sorted() == found.sorted(), "\(folder)")
            return named
        }
        let groups = try check("Sources", names: /\n\| \[(\w+)\]/).prefix { $0 != "RelaxedSGD" }
        let modules = try groups.flatMap { try check("Sources/\($0)", names: /\n\| `(\w+)` \|/) }
        #expect(groups.count == 8 && modules.count == 29)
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
        let calls = try Catalog.documents().filter { $0.key != "Bench/Checks/Book/README.md" }.values
            .flatMap { commands(in: Catalog.code(in: $0)) }
        #expect(calls.count > 30)
        try calls.forEach(check)
    }

    @Test func `every command of the page for teachers is one that the program takes`() throws {
        let calls = try Catalog.bookCommands()
        #expect(calls.count > 80)
        try calls.forEach(check)
    }

    /// The lines of a document that are not between fences.
    private func prose(of document: String) -> [Substring] {
        var isFenced = false
        return document.split(separator: "\n").filter { line in
            if line.drop(while: \.isWhitespace).hasPrefix("```") { isFenced.toggle() }
            return !isFenced
        }
    }

    /// The anchors that GitHub gives to the headings of a document.
    private func anchors(in document: String) -> [String] {
        prose(of: document).compactMap { line -> String? in
            guard let heading = line.wholeMatch(of: /#+ (.+)/) else { return nil }
            return heading.1.lowercased().replacing(/[^\w\- ]/, with: "").replacing(" ", with: "-")
        }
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
