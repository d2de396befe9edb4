use super::*;

#[test]
fn a_union_has_each_byte_once_in_order_and_within_its_bounds() {
    let extents = [(50, 10), (0, 10), (8, 4), (12, 3), (52, 2), (90, u64::MAX), (30, 0)].map(extent);

    let all = union(extents.to_vec(), 5, 100);

    assert_eq!(all, [(5, 10), (50, 10), (90, 10)].map(extent));
    assert_eq!(total(&all), 30);
}

#[tokio::test]
async fn a_discard_becomes_zeros_and_a_long_record_several_blocks() {
    let head = [HEADER, b"f\x01\0\0\0a", b"t\x02\0\0\0bc", b"s", &(9 * MAX_BLOCK).to_le_bytes()].concat();
    let diff = [&head[..], &record(b'w', 4, 3), b"abc", &record(b'z', 10, MAX_BLOCK + 2), b"e"].concat();

    let blocks = all(Reader::of_diff(), &diff).await.unwrap();

    let extents: Vec<Extent> = blocks.iter().map(Block::extent).collect();
    assert_eq!(extents, [(4, 3), (10, MAX_BLOCK), (10 + MAX_BLOCK, 2)].map(extent));
    assert_eq!((&blocks[0].bytes[..], &blocks[2].bytes[..]), (&b"abc"[..], &[0, 0][..]));
}

#[tokio::test]
async fn what_is_taken_from_an_image_comes_back_from_the_diff_made_of_it() {
    let taken = all(Reader::of_image([(2, 3), (8, 1)].map(extent).to_vec()), b"0123456789").await.unwrap();
    let mut diff = Diff::default();
    taken.iter().for_each(|block| diff.push(block));

    assert_eq!(taken, [Block { offset: 2, bytes: b"234".into() }, Block { offset: 8, bytes: b"8".into() }]);
    assert_eq!(all(Reader::of_diff(), &diff.finish()).await.unwrap(), taken);
}

#[tokio::test]
async fn input_that_is_cut_off_anywhere_or_out_of_order_is_an_error() {
    let diff = [HEADER, b"t\x01\0\0\0a", &record(b'w', 4, 3), b"abc", b"e"].concat();
    for length in 0..diff.len() {
        assert!(all(Reader::of_diff(), &diff[..length]).await.is_err(), "{length}");
    }
    for records in [[record(b'z', 4, 3), record(b'z', 6, 1)].concat(), record(b'z', 4, u64::MAX), record(b'x', 0, 0)] {
        assert!(all(Reader::of_diff(), &[HEADER, &records, b"e"].concat()).await.is_err(), "{records:?}");
    }
    for wanted in [(8, 3), (20, 1)] {
        assert!(all(Reader::of_image(vec![extent(wanted)]), b"0123456789").await.is_err());
    }
}

async fn all(mut reader: Reader, mut input: &[u8]) -> io::Result<Vec<Block>> {
    let mut blocks = Vec::new();
    while let Some(block) = reader.next(&mut input).await? {
        blocks.extend((!block.bytes.is_empty()).then_some(block));
    }
    Ok(blocks)
}

fn record(tag: u8, offset: u64, length: u64) -> Vec<u8> {
    [&[tag][..], &offset.to_le_bytes(), &length.to_le_bytes()].concat()
}

fn extent((offset, length): (u64, u64)) -> Extent {
    Extent { offset, length }
}
