import ArgumentParser
import Foundation
import Testing

@testable import Command

/// The book's figures in the documents must be what the commands next to them draw.
@Suite struct BookFiguresTests {
    @Test func `each figure is drawn by its command`() throws {
        let scratch = FileManager.default.temporaryDirectory.appendingPathComponent("figures-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: scratch, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: scratch) }
        let article = try String(contentsOf: Catalog.book.appendingPathComponent("README.md"), encoding: .utf8)
        let events = try #require(article.firstMatch(of: #/echo '(\[.*?\])' > events.json/#.dotMatchesNewlines())).1
        try Data(events.utf8).write(to: scratch.appendingPathComponent("events.json"))

        var drawn: Set<String> = []
        let calls = try Catalog.bookCommands().filter { words in
            words.contains { $0.hasPrefix("figure-") } || words.suffix(2) == ["--out", "rows.libsvm"]
        }
        for names in calls {
            let arguments = names.map { word in
                [".svg", ".json", ".libsvm"].contains(where: word.hasSuffix)
                    ? scratch.appendingPathComponent(word).path : word
            }
            var command = try Relaxed.parseAsRoot(arguments + (names.first == "data" ? [] : ["--quiet"]))
            try command.run()
            drawn.formUnion(names.filter { $0.hasSuffix(".svg") })
        }
        #expect(drawn == Set(BookTimeline.all.map { "\($0.name).svg" } + ["figure-5-1.svg"]))
        for name in drawn {
            let kept = try Data(contentsOf: Catalog.book.appendingPathComponent("Figures/" + name))
            #expect(try Data(contentsOf: scratch.appendingPathComponent(name)) == kept, "\(name)")
            #expect(article.contains("](Figures/\(name))"), "\(name)")
        }
    }

    @Test(arguments: BookTimeline.all)
    func `each message begins and ends when one finds by hand that it does, and is drawn there`(
        figure: BookTimeline
    ) throws {
        let file = Catalog.book.appendingPathComponent("Figures/\(figure.name).svg")
        let svg = try String(contentsOf: file, encoding: .utf8)

        let times = svg.matches(
            of: #/class="send" [^>]*><title>transfer: \w+ (\d+) to \w+ (\d+), .*? start (\S+) s, end (\S+) s</#
        ).map { [Double($0.1)!, Double($0.2)!, Double($0.3)! / figure.unit, Double($0.4)! / figure.unit] }
        expect(times, figure.messages.map { [Double($0.from), Double($0.to), $0.start, $0.end] }, within: 1e-9)

        // Each port has a lane. The name of the lane is 12 units below the upper edge of its blocks.
        let lanes = svg.matches(of: #/y="(\d+)" text-anchor="end">\s*\w+ (\d+) (send|receive)</#)
            .map { [Double($0.1)! - 12, Double($0.2)!, $0.3 == "send" ? 0 : 1] }
        func lane(_ rank: Int, _ port: Double) throws -> Double {
            try #require(lanes.first { $0[1...] == [Double(rank), port] })[0]
        }
        let scale = 1000 / (figure.end - figure.begin)
        func block(_ style: Double, _ lane: Double, _ start: Double, _ end: Double) -> [Double] {
            [style, lane, 120 + (start - figure.begin) * scale, (end - start) * scale]
        }
        let blocks = try figure.messages.flatMap { message in
            let arrival = message.start + figure.latency
            return try [(0.0, message.from), (1, message.to)].flatMap { port, rank in
                let lane = try lane(rank, port)
                return [block(2, lane, message.start, arrival), block(port, lane, arrival, message.end)]
            }
        }
        let styles = ["send": 0.0, "receive": 1, "latency": 2]
        let drawn = svg.matches(
            of: #/class="(send|receive|latency)" x="([\d.]+)" y="(\d+)" width="([\d.]+)" height="16"/#
        ).map { [styles[String($0.1)]!, Double($0.3)!, Double($0.2)!, Double($0.4)!] }
        // Coordinates are rounded to two decimals.
        expect(drawn, blocks, within: 0.00501)
    }

    private func expect(_ found: [[Double]], _ expected: [[Double]], within tolerance: Double) {
        func sorted(_ rows: [[Double]]) -> [[Double]] { rows.sorted { $0.lexicographicallyPrecedes($1) } }
        #expect(found.count == expected.count)
        for (found, expected) in zip(sorted(found), sorted(expected)) {
            #expect(zip(found, expected).allSatisfy { abs($0 - $1) <= tolerance }, "\(found), not \(expected)")
        }
    }
}
