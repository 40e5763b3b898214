import Graphs
import Platform
import TestSupport
import Testing

/// Files of edges, as other tools write them.
@Suite struct EdgeListTests {
    private let scratch = try! Scratch()

    /// Reads a file. By default, the file sets the number of workers.
    private func read(_ text: String, workers: Int? = nil) throws -> FileGraph {
        let choice = try GraphChoice(parsing: "file:" + scratch.file("edges", text))
        let graph =
            try workers.map { try choice.make(workers: $0) }
            ?? choice.make(usualWorkers: 8, most: 64, seed: 1, at: "test")
        return try #require(graph as? FileGraph)
    }

    private func neighbours(_ graph: FileGraph) -> [[Int]] {
        (0..<graph.workers).map { graph.targets(of: $0, round: 0).sorted() }
    }

    @Test(arguments: ["source,target,latency", "a,b,latency", "# source,target,latency", "From,To,Latency (s)"])
    func `a column with another name sets no weights`(header: String) throws {
        let graph = try read(header + "\n" + (0..<8).map { "\($0),\(($0 + 1) % 8),0.02\n" }.joined())
        // A ring of 8 with weights of 1/3 has rho = (1 + 2 cos(pi / 4)) / 3.
        #expect(abs(try Spectrum(Mixing(graph)).rho - (1 + 2.0.squareRoot()) / 3) < 1e-6)
        #expect(graph.notes.count == 1 && graph.notes[0].contains("atency"))
    }

    @Test(arguments: [
        "1,2\n2,3\n3,4\n4,1\n", "4\n0 1\n1 2\n2 3\n3 0\n", "4\n1 2\n2 3\n3 4\n4 1\n", "4 4\n1 2\n2 3\n3 4\n4 1\n",
        "4\n4\n0 1\n1 2\n2 3\n3 0\n", "0 1\n1 0\n1 2\n2 1\n2 3\n3 2\n3 0\n0 3\n",
        "4\n1 2\n1 4\n2 1\n2 3\n3 2\n3 4\n4 1\n4 3\n", "% sym unweighted\n% 4 4 4\n1 2\n2 3\n3 4\n4 1\n",
        "0 1 {'color': '#f00', 'latency': 0.1}\n1 2 {}\n2 3 {}\n3 0 {}\n",
        "Edges from A to B\n0 1\n1 2\n2 3\n3 0\n", "n1 n2 latency\n0 1 0.1\n1 2 0.1\n2 3 0.1\n3 0 0.1\n",
        "# FromNodeId\tToNodeId\n0\t1\n1\t2\n2\t3\n3\t0\n", ",a,b\n0,0,1\n1,1,2\n2,2,3\n3,3,0\n",
        "\"from\" \"to\"\n\"1\" 1 2\n\"2\" 2 3\n\"3\" 3 4\n\"4\" 4 1\n",
        "source,target,weight,latency\n0,1,,0.1\n1,2,,0.1\n2,3,,0.1\n3,0,,0.1\n",
    ]) func `a ring of four is read in every form`(text: String) throws {
        for workers in [nil, 4] {
            let graph = try read(text, workers: workers)
            #expect(neighbours(graph) == [[1, 3], [0, 2], [1, 3], [0, 2]] && graph.weights(of: 0, round: 0) == nil)
        }
    }

    @Test(arguments: [
        "0 1 {'weight': 0.25}\n1 2 {'latency': 3, 'weight': 0.5}\n", "from,to\n0,1,0.25\n1,2,0.5\n",
        "0,1,{'weight': np.float64(0.25)}\n1,2,{'weight': np.float64(0.5)}\n", "3 2\n1 2 0.25\n2 3 0.5\n",
        "0 1 0.25\n1 0 0.25\n1 2 0.5\n2 1 0.5\n", "My small path\n0 1 0.25\n1 2 0.5\n",
        "latency,w,u,v\n7,0.25,0,1\n7,0.5,1,2\n",
        "source,target,remark\n-,-,-\n0,1,ok,0.25\n1,2,ok,0.5\n",
    ]) func `weights are read in every form`(text: String) throws {
        #expect(try Mixing(read(text)).matrix().rows[1] == [0.25, 0.25, 0.5])
    }

    @Test func `the number of workers decides whether a first line is an edge`() throws {
        let text = "3 2\n2 1\n1 0\n"
        #expect(try neighbours(read(text, workers: 4)) == [[1], [0, 2], [1, 3], [2]])
        #expect(try neighbours(read(text, workers: 3)) == [[1], [0, 2], [1]])
        #expect(throws: InputError.self) { try read(text) }
    }

    @Test func `nodes from 1 leave no room for a worker 0`() throws {
        let error = #expect(throws: InputError.self) { try read("1,2\n2,3\n3,1\n", workers: 4) }
        #expect(error?.found == "edges of 3 workers, ranks 1 to 3" && error?.expected.hasSuffix("--workers 3") == true)
        #expect(try read("0,1\n3,1\n").notes.first?.hasSuffix("nodes without an edge: 1, such as 2") == true)
    }

    @Test(arguments: [
        ("graph [\n  node [\n    id 0\n  ]\n]\n", "format GML"), ("Creator \"x\"\ngraph\n[\n]\n", "format GML"),
        ("<?xml version='1.0'?>\n<graphml>\n", "format GraphML"), ("graph G {\n0 -- 1\n}\n", "format DOT"),
        ("*Vertices 2\n*Edges\n1 2\n", "format Pajek"), ("{\"nodes\": []}", "format JSON"),
        ("%%MatrixMarket matrix coordinate pattern symmetric\n2 2 1\n2 1\n", "format Matrix Market"),
        ("0 1 1\n1 0 1\n1 1 0\n", "a matrix"), ("0,1,0,1\n1,0,1,0\n0,1,0,1\n1,0,1,0\n", "a matrix"),
        ("a,b,c\n0.5,0.5,0\n0.5,0,0.5\n0,0.5,0.5\n", "a matrix"), ("0,1\n1,0\n1,2\n", "goes one way"),
        ("0,1,0.5\n1,0,0.25\n", "the same weight"), ("0,1\n1>0\n", "each edge once"),
        ("3\n0 1\n1 3\n", "one of 3 nodes"), ("4 4\n0 1\n1 2\n2 3\n", "found 3 edges, expected 4"),
        ("0 1 {'weight': 0.2", "end with }"), ("0,1\n1,64\n", "at most 64 workers"),
        ("#ring.py\n# GMT Mon May  1 10:00:00 2023\n# \n0 1 3\n1 2\n2 3\n3\n", "an adjacency list"),
        ("0 1\n1 2\n2\n", "an adjacency list"), ("0: 1 2\n1: 0 2\n2: 0 1\n", "an adjacency list"),
        ("a b c\nb c\nc\n", "an adjacency list"), ("alice bob {}\nbob carol {}\n", "nodes that are numbers"),
        ("source,target\ngpu0,gpu1\ngpu1,gpu2\n", "nodes that are numbers"),
        ("(0, 0) (0, 1) {}\n(0, 1) (1, 1) {}\n", "nodes that are numbers"),
        ("10.0.0.1 10.0.0.2\n", "nodes that are numbers"),
    ]) func `other formats and contradictions are refused by name`(text: String, words: String) {
        let error = #expect(throws: InputError.self) { try read(text) }
        #expect(error?.description.contains(words) == true, "\(String(describing: error))")
    }

    @Test func `damaged files are read or refused with their name`() {
        var random = SplitMix(seed: 1)
        let samples = [
            "3 3\n1 2\n2 3\n3 1\n", "a,b,weight\n0,1,0.5\n1,0,0.5\n", "3\n0>1\n1>2\n2>0\n",
            "0 1 {'weight': 0.5}\n1 2 {'weight': f(0.5)}\n",
        ]
        for round in 0..<1_000 {
            var text = Array(samples[round % samples.count])
            for _ in 0...round % 3 {
                let other = "0129,;\t \"'#%.e->{}()\n\ré".randomElement(using: &random)!
                text[text.indices.randomElement(using: &random)!] = other
            }
            do throws(InputError) {
                let graph = try FileGraph(TextLines(String(text), name: "edges"), workers: 4)
                #expect(neighbours(graph).joined().allSatisfy { (0..<4).contains($0) })
            } catch {
                #expect(error.place.hasPrefix("edges"))
            }
        }
    }
}
