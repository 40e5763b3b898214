import Datasets
import Foundation
import Platform
import TestSupport
import Testing

/// A rating with the names of its user and its item; `-` stands for an unknown one.
private func line(_ data: RatingsDataset, _ row: Int) -> String {
    let rating = data[row]
    let user = rating.user == Rating.unknown ? "-" : data.users[Int(rating.user)]
    let item = rating.item == Rating.unknown ? "-" : data.items[Int(rating.item)]
    return "\(user) \(item) \(rating.value)"
}

@Suite struct RatingsReaderTests {
    let scratch = try! Scratch()

    private func read(
        _ text: String, workers: Int = 1, chunkBytes: Int? = nil,
        _ configure: (inout RatingsReader.Options) -> Void = { _ in }
    ) throws -> RatingsDataset {
        var options = RatingsReader.Options()
        configure(&options)
        var reader = RatingsReader(team: try WorkerTeam(placement: .unpinned(workers: workers)), options: options)
        reader.chunkBytes = chunkBytes
        return try reader.read(DataInput(scratch.file("ratings", text), format: .ratings)).dataset
    }

    private func lines(
        _ text: String, _ configure: (inout RatingsReader.Options) -> Void = { _ in }
    ) throws -> [String] {
        let data = try read(text, configure)
        return (0..<data.rowCount).map { line(data, $0) }
    }

    @Test(arguments: [
        "\"user\",\"item\",\"rating\"\n\"7\",1,10,4\n\"3\",2,20,5\n", "# item,user,rating\n10,1,4\n20,2,5\n",
        "# MovieLens user ratings\n1,10,4\n2,20,5\n", "username,product,rating,uuid\n1,10,4,a\n2,20,5,b\n",
        "customer_id,track_id,artist_id,rating_id,star_rating,total_votes\n1,10,7,8,4,0\n2,20,7,9,5,0\n",
        "user,item,rating\n,,stars\n1,10,4\n2,20,5\n",
        "user_age,user_id,movie_id,rating\n30,1,10,4\n40,2,20,5\n",
    ]) func `columns are found next to row names and similar names, and in comments`(text: String) throws {
        #expect(try lines(text) == ["1 10 4.0", "2 20 5.0"])
    }

    @Test func `two columns that could hold the ratings are refused until one is named`() throws {
        let text = "user,item,avg_rating,own_rating\n1,10,3.2,4\n"
        let error = #expect(throws: InputError.self) { try lines(text) }
        #expect(error?.found.hasSuffix("avg_rating and own_rating") == true)
        #expect(try lines(text) { $0.columns = ["user", "item", "own_rating"] } == ["1 10 4.0"])
    }

    @Test func `single colons in a name do not separate fields`() throws {
        #expect(try lines("1::10::4\n2::12:30:01::5\n") == ["1 10 4.0", "2 12:30:01 5.0"])
    }

    @Test(arguments: ["\t", ",", ";", " ", "::"]) func `the fields of other people's files`(separator: String) throws {
        let rows = [["196", "242", "3", "881250949"], ["22", "242", "4.5", "1"], ["196", "1193", "-0.5", ""]]
        let text = rows.map { $0.joined(separator: separator) + "\n" }.joined()
        let expected = ["196 242 3.0", "22 242 4.5", "196 1193 -0.5"]
        #expect(try lines(text) == expected)
        #expect(try lines(text.replacing("\n", with: "\r\n")) == expected)
        #expect(try lines("user,item,rating\n".replacing(",", with: separator) + text.dropLast()) == expected)
        let detected = try DataInput(scratch.file("ratings.dat", text)).format
        #expect((detected == .ratings) == (separator == "::"))
    }

    @Test func `colons in names, quoted decimal commas and separators at line ends shift nothing`() throws {
        #expect(try lines("1::Alien: Resurrection::5\n2::Alien::3\n") == ["1 Alien: Resurrection 5.0", "2 Alien 3.0"])
        #expect(try lines("userId,movieId,rating\n1,10,\"4,5\"\n2,10,\"3,5\"\n") == ["1 10 4.5", "2 10 3.5"])
        #expect(try lines("userId,movieId,rating\n1,10,5,\n2,11,4,\n") == ["1 10 5.0", "2 11 4.0"])
    }

    @Test func `names of any length and alphabet, in quotes or not, and extra columns with anything in them`() throws {
        let text = #"""
            user,item,rating,review
            A3EERSWHAZ6SPX,B00004Y2UT,5,"good, and
            short"
            "Ångström ""A""", Star Wars ,4.25,
            exactly8,sixteen_letters_,1e0,x
            A3EERSWHAZ6SPY,B00004Y2UT,2,"x"

            A3EERSWHAZ6SPX,exactly8,12345678.5,x
            """#
        let data = try read(text)
        #expect(
            (0..<data.rowCount).map { line(data, $0) } == [
                "A3EERSWHAZ6SPX B00004Y2UT 5.0", "Ångström \"A\" Star Wars 4.25", "exactly8 sixteen_letters_ 1.0",
                "A3EERSWHAZ6SPY B00004Y2UT 2.0", "A3EERSWHAZ6SPX exactly8 12345678.0",
            ])
        #expect(data.users.count == 4 && data.items.count == 4 && data.users.number(of: "exactly8") == 2)
        #expect(data.users.number(of: "A3EERSWHAZ6SPZ") == nil && data.mean.isFinite)
    }

    @Test func `columns by what they are called, by number and by name`() throws {
        let text = "movieId,title,userId,rating\n7,Heat,a,3\n9,Alien,b,5\n"
        #expect(try lines(text) == ["a 7 3.0", "b 9 5.0"])
        #expect(try lines(text) { $0.columns = ["userId", "title", "rating"] } == ["a Heat 3.0", "b Alien 5.0"])
        #expect(try lines("7,x,a,3\n") { $0.columns = ["3", "1", "4"] } == ["a 7 3.0"])
        #expect(try lines("a,x\nb,y\n") { $0.needsRatings = false } == ["a x nan", "b y nan"])
    }

    @Test func `numbers are given in the order of the file, whatever the workers and chunks`() throws {
        let rows = (0..<400).map { "u\($0 * $0 % 37),item-\($0 * 7 % 53)-long,\($0 % 5 + 1)\n" }
        let text = rows.joined()
        let one = try read(text)
        let three = try read(text, workers: 3, chunkBytes: 211)
        #expect(one.rowCount == 400 && three.rowCount == 400)
        #expect((0..<400).allSatisfy { one[$0].user == three[$0].user && one[$0].item == three[$0].item })
        #expect(
            (0..<400).allSatisfy {
                line(three, $0) + "\n" == rows[$0].replacing(",", with: " ").replacing("\n", with: ".0\n")
            })
        #expect((0..<one.users.count).allSatisfy { one.users[$0] == three.users[$0] })
    }

    @Test func `who was not learned from is unknown, and counted`() throws {
        let train = try read("a,x,1\nb,y,2\n")
        let test = try read("b,x,3\nc,x,4\nc,z,5\na,z,1\n", workers: 2, chunkBytes: 9) {
            $0.like = (train.users, train.items)
        }
        #expect((0..<4).map { line(test, $0) } == ["b x 3.0", "- x 4.0", "- - 5.0", "a - 1.0"])
        #expect(test.unknown.users == 1 && test.unknown.items == 1 && test.unknown.ratings == 3)
    }

    @Test func `ratings held out are unknown where nobody else tells of their user or item`() throws {
        let (rest, held) = try read("a,x,1\na,y,2\nb,x,3\na,x,4\n").split(holdingOutEvery: 3)
        #expect((0..<3).map { line(rest, $0) } == ["a x 1.0", "a y 2.0", "a x 4.0"] && rest.users.count == 1)
        #expect(held.rowCount == 1 && line(held, 0) == "- x 3.0" && held.unknown.users == 1 && held.unknown.items == 0)
    }

    @Test func `a held-out rating counts as unknown if its user, its item or both are`() throws {
        // Every second rating is held out. The remaining ratings have only user a and items x and y.
        let text = "a,x,1\nb,x,2\na,y,3\na,z,4\na,x,5\nc,w,6\na,y,7\nb,y,8\na,x,9\na,y,10\n"
        let (rest, held) = try read(text).split(holdingOutEvery: 2)
        #expect((0..<5).map { line(held, $0) } == ["- x 2.0", "a - 4.0", "- - 6.0", "- y 8.0", "a y 10.0"])
        // Users b and c, items w and z.
        #expect(held.unknown.users == 2 && held.unknown.items == 2 && held.unknown.ratings == 4)
        #expect(rest.unknown == RatingsDataset.Unknown())
    }

    @Test(arguments: [
        ("a,x,1\nb,y\n", 2, "2 fields"), ("a,x,1\n\nb,y,good\n", 3, "\"good\""), ("a,x,1\n,y,2\n", 2, "an empty field"),
        ("a,x,1\nb,y,1e99\n", 2, "\"1e99\""), ("a,x,1\n\"b\nc\",y,2\n", 2, "a name with a line break"),
        ("a,x\n", 1, "2 fields"), ("u,i,r\n", 0, "no ratings"), ("a,x,1\nb,y,inf\n", 2, "\"inf\""),
    ]) func `what is no rating is refused with its line`(text: String, line: Int, found: String) throws {
        let error = #expect(throws: InputError.self) { try read(text) }
        #expect(
            error?.place.hasSuffix(line == 0 ? "ratings" : ":\(line)") == true && error?.found.contains(found) == true)
    }

    @Test(arguments: [
        "\"\",userId,movieId,rating,timestamp\n1,a,7,3,99\n2,b,9,4.5,98\n",
        "timestamp,rating,movieId,userId\n99,3,7,a\n98,4.5,9,b\n",
        "review_id,product_id,star_rating,customer_id\n1,7,3,a\n2,9,4.5,b\n", "user;item;score\na;7;3\nb;9;4,5\n",
        "user\titem\trating\na\t7\t3,0\nb\t9\t4,5\n", "a  7   3  99\nb  9 4.5  98\n",
        "\"user\" \"item\" \"rating\"\n\"1\" \"a\" 7 3\n\"2\" \"b\" 9 4.5\n",
        "%%MatrixMarket matrix coordinate real general\n% made by hand\n100 100 2\na 7 3\nb 9 4.5\n",
        "a::7::3::99\nb::9::4.5::98\n",
        "Stars of May\nuser,item,rating\na,7,3\nb,9,4.5\n", "Stars,,\n,,\nuser,item,rating\na,7,3\nb,9,4.5\n",
        "Who,,Stars\nuser,item,rating\na,7,3\nb,9,4.5\n", "# made in May\nuser,item,rating\na,7,3\nb,9,4.5\n",
        "sep=;\nuser;item;rating\na;7;3\nb;9;4,5\n",
        "\n,,\nUSER,ITEM,RATING\na,7,3\nb,9,4.5\n,,\n", "when,viewer,film,rating,uid\n1,x,7,3,a\n2,y,9,4.5,b\n",
    ]) func `columns are taken by name, and by place without names`(text: String) throws {
        #expect(try lines(text) == ["a 7 3.0", "b 9 4.5"])
        #expect(try lines(text.replacing("\n", with: "\r\n")) == ["a 7 3.0", "b 9 4.5"])
    }

    @Test func `pairs to score are found by name in any order`() throws {
        let data = try read("movieId,userId\n7,a\n9,b\n") { $0.needsRatings = false }
        #expect(line(data, 0) == "a 7 nan" && data.columnNames == ["userId", "movieId"])
        let timed = try read("movieId,timestamp,userId\n7,5,a\n") { $0.needsRatings = false }
        #expect(line(timed, 0) == "a 7 nan")
    }

    @Test func `a time is never learned as a rating`() throws {
        let error = #expect(throws: InputError.self) { try read("userId,movieId,timestamp\na,7,881250949\n") }
        #expect(
            error?.found.contains("none of them named like ratings") == true
                && error?.expected.contains("--columns") == true)
    }

    @Test func `a user called 101 is the one called 101.0 elsewhere`() throws {
        let train = try read("user,item,rating\n101,7,3\n102,8,4\n")
        let test = try read("user,item,rating\n101.0,7.0,3\n103.0,8.0,4\n") { $0.like = (train.users, train.items) }
        #expect(line(test, 0) == "101 7 3.0" && line(test, 1) == "- 8 4.0")
        let floats = try read("101.0,7.0,3\n")
        #expect(try line(read("101,7,2\n") { $0.like = (floats.users, floats.items) }, 0) == "101.0 7.0 2.0")
    }

    @Test(arguments: [
        ("1005", "1005.0"), ("1005.00", "1 005"), ("a\u{A0}b", "a b"), ("é", "e\u{301}"), ("True", "TRUE"),
    ])
    func `the spellings of one category are one user and one item`(first: String, second: String) throws {
        let text = "user,item,rating\n\(first),x,1\n007,\(first),2\n\(second),\(second),3\n7,x,4\n"
        for (workers, chunkBytes) in [(1, nil), (2, 8)] as [(Int, Int?)] {
            let all = try read(text, workers: workers, chunkBytes: chunkBytes)
            #expect((0..<4).map { [all[$0].user, all[$0].item] } == [[0, 0], [1, 1], [0, 1], [2, 0]])
            #expect(Array(all.users[0].utf8) == Array(first.utf8))
        }
        let train = try read("user,item,rating\nu,x,1\n\(first),\(first),2\n")
        let test = try read("user,item,rating\n\(second),\(second),3\n") { $0.like = (train.users, train.items) }
        #expect(test[0].user == 1 && test[0].item == 1)
    }

    @Test func `pairs that come twice are counted, here and in test rows`() throws {
        let train = try read("a,x,1\na,y,2\nb,x,3\na,x,4\na,x,5\n")
        #expect(try train.repeatedPairs() == 2 && train.nameNote == nil)
        let test = try read("b,x,1\nb,y,2\nc,x,2\na,y,2\n") { $0.like = (train.users, train.items) }
        #expect(try train.pairs(in: test) == 2 && test.repeatedPairs() == 0)
    }

    @Test func `a share of the ratings is drawn at random`() throws {
        let all = try read((0..<200).map { "u\($0 % 20),i\($0 / 20),\($0)\n" }.joined())
        let (rest, held) = try all.split(holdingOut: 0.2, seed: 3)
        #expect(rest.rowCount == 160 && held.rowCount == 40)
        let values = (0..<160).map { rest[$0].value } + (0..<40).map { held[$0].value }
        #expect(
            values.sorted() == (0..<200).map(Float.init) && Set((0..<40).map { Int(held[$0].value) % 5 }).count == 5)
        #expect(throws: InputError.self) { try all.split(holdingOut: 0.001, seed: 3) }
    }

    @Test func `names that differ only in a no-break space are reported`() throws {
        let names = NameTable(["film 1", "film\u{A0}2", "film 2", "a\u{A0}b"])
        #expect(
            names.nameDifferingByNoBreakSpace == "film\u{A0}2"
                && NameTable(["film 1", "à", "a\u{A0}b"]).nameDifferingByNoBreakSpace == nil)
    }
}
