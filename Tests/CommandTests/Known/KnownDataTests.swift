import TestSupport
import Testing

/// Each column and key of `data info`, `predict` and `machine` shows its own quantity.
@Suite struct KnownDataTests {
    private let workspace: Workspace

    init() throws {
        workspace = try Workspace()
        let ratings = ["a x 1", "a y 2", "a z 5", "a w 5", "a v 5", "a u 2", "b x 2", "b y 5", "c x 5"]
        try workspace.write("ratings.dat", ratings.map { $0.replacing(" ", with: "::") + "\n" }.joined())
    }

    private func output(_ line: String) throws -> String { try workspace.relaxed(line + " --json record").output }

    @Test func `sparse rows`() throws {
        try workspace.write("rows", "1 1:1 2:1 5:1\n1 1:1 2:1\n1 1:1\n0 1:1 2:1 9:1 12:1\n0 7:1\n")
        expectLines(
            try output("data info rows --top 2 --positive 1"),
            [
                "rows:|5", "features:|12, of which 6 occur", "nonzeros:|11, density 0.183",
                "nonzeros per row:|min 1, mean 2.200, max 4", "classes:|3 rows positive, 2 negative",
                "collisions:|two random rows share 1.16 features on average", "1|3|60.0%", "1|36.4%",
                "Hogwild paper:|Omega 4, Delta 0.8, rho 0.8 (rho from 5 rows)",
                "feature|rows|share of rows|share of updates", "2|3|60.0%|27.3%",
            ])
        try expectNumbers(
            workspace.text("record"),
            [
                "rows": 5, "features": 12, "usedFeatures": 6, "nonzeros": 11, "nonzerosPerRow.min": 1,
                "nonzerosPerRow.mean": 2.2, "nonzerosPerRow.max": 4, "classes.positiveRows": 3,
                "classes.negativeRows": 2, "expectedSharedFeatures": 1.16, "topShares.0.shareOfUpdates": 4 / 11,
                "topFeatures.1.index": 2, "topFeatures.1.rows": 3, "topFeatures.1.shareOfRows": 0.6,
                "topFeatures.1.shareOfUpdates": 3 / 11,
            ])
    }

    @Test func `a row can meet more rows than any feature has, and a sample finds how many`() throws {
        // Each row has one of 3 features and one of 7 others, so it meets 1/3 + 1/7 - 1/21 = 3/7 of the rows.
        try workspace.write("rows", (0..<4_200).map { "1 \(1 + $0 % 3):1 \(4 + $0 % 7):1\n" }.joined())
        let text = try output("data info rows")
        let rho = try #require(text.firstMatch(of: /Omega 2, Delta 0.333, rho (0.\d+) \(rho from 2,048 rows\)/)?.1)
        #expect(abs(try #require(Double(rho)) - 3.0 / 7) < 0.03)
    }

    @Test func `dense rows`() throws {
        try workspace.write("rows.csv", "a,b,y\n1,10,0\n3,,1\n8,40,1\n")
        expectLines(
            try output("data info rows.csv --label y"),
            [
                "means:|from 4.000 to 25.00", "deviations:|from 2.944 to 15.00, 0 constant columns",
                "column|kind|missing|mean|std dev|min|max", "b|numeric|1|25.00|15.00|10|40",
            ])
    }

    @Test func `ratings`() throws {
        expectLines(
            try output("data info ratings.dat --top 2"),
            [
                "ratings:|9, 50.0% of all pairs of user and item",
                "users:|3; ratings per user: min 1, median 2, mean 3.000, max 6",
                "items:|6; ratings per item: min 1, median 1, mean 1.500, max 3",
                "mean:|3.556, standard deviation 1.641", "2.000|3|33.3%", "y|2|3.500",
                "Hogwild paper:|Omega 2, Delta 0.667, rho 0.889 (rho from 9 rows)",
            ])
        try expectNumbers(
            workspace.text("record"),
            [
                "ratings": 9, "users": 3, "items": 6, "density": 0.5, "mean": 32 / 9, "standardDeviation": 1.64054,
                "ratingsPerUser.min": 1, "ratingsPerUser.median": 2, "ratingsPerUser.mean": 3, "ratingsPerUser.max": 6,
                "ratingsPerItem.mean": 1.5, "topItems.1.ratings": 2, "topItems.1.meanRating": 3.5,
            ])
    }

    @Test func `predictions for unknown users and items`() throws {
        _ = try output("train ratings.dat --factors 2 --algorithm sgd --epochs 1 --model-out model")
        try workspace.write("new.dat", "a::x::1\nd::x::2\ne::q::3\na::r::4\nb::s::5\n")
        expectLines(
            try output("predict model new.dat"),
            ["rows|5", "predicted from biases|4", "unknown users|2", "unknown items|3"])
        try expectNumbers(workspace.text("record"), ["unknown.ratings": 4, "unknown.users": 2, "unknown.items": 3])
    }

    @Test func `predictions of linear models`() throws {
        // The errors are -1, 3 and -2.
        try workspace.write("model", "solver_type L2R_L2LOSS_SVR\nnr_class 2\nnr_feature 1\nbias -1\nw\n2\n")
        try workspace.write("rows", "3 1:1\n1 1:2\n8 1:3\n")
        expectLines(
            try output("predict model rows"), ["squared loss|2.33333", "R2|0.46154", "mean squared error|4.66667"])
        try expectNumbers(
            workspace.text("record"), ["evaluation.loss": 7 / 3, "evaluation.r2": 6 / 13, "meanSquaredError": 14 / 3])
        // Three of five signs are right, and five of six pairs are in the right order.
        try workspace.write("model", "solver_type L2R_LR\nnr_class 2\nlabel 1 -1\nnr_feature 1\nbias -1\nw\n1\n")
        try workspace.write("classes", "1 1:3\n1 1:1\n-1 1:2\n-1 1:-1\n-1 1:0.5\n")
        expectLines(try output("predict model classes"), ["logistic loss|0.75522", "accuracy|0.60000", "AUC|0.83333"])
    }

    @Test func `a machine of 2 packages, 4 nodes, 12 cores and 24 CPUs`() throws {
        let machine = try DescribedMachine()
        try machine.write("sys/devices/system/cpu/online", "0-23")
        for cpu in 0..<24 {
            let (core, first) = (cpu / 2, cpu / 6 * 6)
            try machine.cpu(cpu, package: core / 6, core: core % 6, siblings: "\(2 * core)-\(2 * core + 1)")
            let cache = ["level": "3", "type": "Unified", "size": "512K", "shared_cpu_list": "\(first)-\(first + 5)"]
            for (name, text) in cache {
                try machine.write("sys/devices/system/cpu/cpu\(cpu)/cache/index0/\(name)", text)
            }
        }
        for node in 0..<4 {
            try machine.node(
                node, cpus: "\(6 * node)-\(6 * node + 5)", distances: (0..<4).map { $0 == node ? 10 : 20 + $0 },
                kilobytes: 2_048)
        }
        expectLines(
            try output("machine --machine-root \(machine.root) --workers 12"),
            [
                "machine:|2 packages, 4 memory nodes, 12 cores, 24 CPUs", "usable CPUs:|0-23 (12 cores)",
                "node|CPUs|usable|memory|to 0|to 1|to 2|to 3", "1|6-11|6-11|2.00 MiB|20|10|22|23",
                "cache|type|size|count|CPUs sharing one", "L3|Unified|512 KiB|4|6",
                "rank|cpu|core|package|node|memory node|replica", "11|22|5|1|3|3|3",
            ])
    }
}
